/**
 * Logins on the web port: files, logs, configuration and actions need an administrator.
 *
 * Programs send it as `Authorization: Bearer TOKEN`. A browser gets a page that asks for it, and
 * keeps it in a cookie, which pages of other sites cannot use. Where a directory knows passwords,
 * the page takes one, too, and exchanges it for a token. Members of the cluster need none, nor does
 * the owner of a local cluster. Anybody gets the overview, without the names of files.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import { isOwnerUid } from "../../base/world/peer_account.ts";
import { FORWARDED } from "./forward.ts";
import {
  FOR_ANYBODY,
  plainText,
  readBody,
  redirect,
  type WebHandler,
  type WebReply,
  type WebRequest,
} from "./server.ts";

/** The user of a token. */
export type WebUser = { readonly user: string; readonly canWrite: boolean };

/** Lets users log in by their passwords. */
export type PasswordLogin = {
  /** @throws RockpoolError when the password cannot be checked now */
  readonly isRight: (user: string, password: string) => Promise<boolean>;
  /** Makes a token for a user who has proved the name. */
  readonly tokenFor: (user: string) => Promise<string>;
};

export type LoginRules = {
  /** @returns null when the token is not known. @throws RockpoolError when tokens cannot be read */
  readonly userOf: (token: string) => WebUser | null | Promise<WebUser | null>;
  /** The token that a login link stands for; null when the link is not valid. */
  readonly sessionFor: (link: string) => string | null;
  /** Lets the accounts of this process and of root in without a token. */
  readonly provesAccounts: boolean;
  /** Left out: there are tokens only. */
  readonly passwords?: PasswordLogin;
  /** Whether a user may see everything, as the pages do. */
  readonly isAdministrator: (user: string) => Promise<boolean>;
};

const LOGIN = "/login";
const COOKIE = "rockpool-login";
const BODY_BYTES_MAX = 4096;
/** Metrics, the page itself without its data, and edge clients, which have logins of their own. */
const OPEN = /^\/($|(metrics|assets|edge)(\/|$))/;
/** The data of the overview. For a request without a login, it names no file. */
const OVERVIEW =
  /^\/api\/v1\/(rockpool\/(status|health)|(master|worker)\/(operations|webui_(init|overview|workers|masters|metrics)))$/;
/** A proxy on this machine passes on requests from elsewhere. */
const PROXY_HEADERS = ["forwarded", "via", "x-forwarded-for", "x-real-ip", FORWARDED];

async function isOfOwner({ headers, peerUid }: WebRequest, rules: LoginRules): Promise<boolean> {
  if (!rules.provesAccounts || PROXY_HEADERS.some((name) => name in headers)) return false;
  return isOwnerUid((await peerUid?.()) ?? null);
}

function tokenOf({ headers }: WebRequest): string | null {
  const [, bearer] = /^Bearer +(\S+)$/i.exec(headers.authorization ?? "") ?? [];
  if (bearer !== undefined) return bearer;
  const cookies = (headers.cookie ?? "").split(";").map((text) => text.trim());
  const found = cookies.find((text) => text.startsWith(`${COOKIE}=`));
  return found === undefined ? null : found.slice(COOKIE.length + 1);
}

const TOKEN_FIELD = `<label>Token <input name="token" type="password" autocomplete="current-password" autofocus required></label>`;
const PASSWORD_FIELDS = `<label>User <input name="user" autocomplete="username" autofocus></label>
<label>Password <input name="token" type="password" autocomplete="current-password" required></label>
<p>With a token, leave the user empty.</p>`;

/** @param problem text without signs of HTML */
function loginPage(problem: string, { passwords }: LoginRules): WebReply {
  const body = `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>Rockpool: log in</title>
<style>body{font:16px system-ui;max-width:26em;margin:15vh auto;padding:0 1em}
input,button{font:inherit;padding:.5em;width:100%;box-sizing:border-box;margin:.5em 0}</style>
<h1>Log in</h1>
<form method="post" action="${LOGIN}">
${passwords === undefined ? TOKEN_FIELD : PASSWORD_FIELDS}
<button>Log in</button>
</form>
<p role="status">${problem}</p>
<p>On a host of the cluster, <code>rockpool info report</code> prints a link that logs you in, and <code>rockpool token add USER</code> makes a token.</p>
</html>
`;
  return {
    status: 401,
    contentType: "text/html; charset=utf-8",
    body,
    headers: {
      "content-security-policy":
        "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'",
    },
  };
}

function sessionWith(token: string, { isEncrypted }: WebRequest): WebReply {
  const reply = redirect("/");
  const cookie = `${COOKIE}=${token}; Path=/; HttpOnly; SameSite=Strict${isEncrypted ? "; Secure" : ""}`;
  return { ...reply, status: 303, headers: { ...reply.headers, "set-cookie": cookie } };
}

async function logInByPassword(
  { user, password }: { readonly user: string; readonly password: string },
  passwords: PasswordLogin,
  request: WebRequest,
  rules: LoginRules,
): Promise<WebReply> {
  if (!request.isEncrypted) return loginPage("Passwords are taken over https:// only.", rules);
  try {
    if (!(await passwords.isRight(user, password)))
      return loginPage("The user or the password is wrong.", rules);
    if (!(await rules.isAdministrator(user)))
      return loginPage("This user is no administrator.", rules);
    return sessionWith(await passwords.tokenFor(user), request);
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    return loginPage("Passwords cannot be checked now. Try again, or use a token.", rules);
  }
}

async function logInByLink(request: WebRequest, rules: LoginRules): Promise<WebReply> {
  const link = request.query.get("link");
  if (link === null) return loginPage("", rules);
  // Browsers send a cookie to all ports of a host, so none is set where none is needed.
  if (await isOfOwner(request, rules)) return redirect("/");
  const session = rules.sessionFor(link);
  if (session === null) return loginPage("This link is too old, or of another cluster.", rules);
  return sessionWith(session, request);
}

async function logIn(request: WebRequest, rules: LoginRules): Promise<WebReply> {
  if (request.method !== "POST") return logInByLink(request, rules);
  const fields = new URLSearchParams(await readBody(request.body, BODY_BYTES_MAX));
  const [name, password] = [fields.get("user")?.trim() ?? "", fields.get("token") ?? ""];
  const token = password.trim();
  // What a cookie cannot hold is no token either.
  const user = /^[\w.~+/=-]+$/.test(token) ? await rules.userOf(token) : null;
  // Browsers fill in the user's name beside a token, too.
  if (user === null && rules.passwords !== undefined && name !== "")
    return logInByPassword({ user: name, password }, rules.passwords, request, rules);
  if (user === null) return loginPage("This token is not known here.", rules);
  if (!(await rules.isAdministrator(user.user)))
    return loginPage("This token is of a user who is no administrator.", rules);
  return sessionWith(token, request);
}

/** @returns the refusal as a reply; null when the request is allowed */
async function refusalFor(request: WebRequest, rules: LoginRules): Promise<WebReply | null> {
  const token = tokenOf(request);
  const user = token === null ? null : await rules.userOf(token);
  if (user === null) {
    const isBrowser = request.method === "GET" && /text\/html/.test(request.headers.accept ?? "");
    if (isBrowser)
      return loginPage(token === null ? "" : "The token is not valid any more.", rules);
    return {
      ...plainText(
        401,
        "This needs a login. Open /login, or send Authorization: Bearer TOKEN (rockpool token add USER)",
      ),
      headers: { "www-authenticate": "Bearer" },
    };
  }
  if (!(await rules.isAdministrator(user.user)))
    return plainText(403, `User ${user.user} is no administrator`);
  if (request.method === "POST" && !user.canWrite)
    return plainText(403, "This token may only read");
  return null;
}

/** Lets requests through to `handle` if they need no login or have one. */
export function withLogin(handle: WebHandler, rules: LoginRules): WebHandler {
  return async (request) => {
    const { path, isMember } = request;
    if (path === LOGIN) return logIn(request, rules);
    if (isMember || FOR_ANYBODY.includes(path) || OPEN.test(path)) return handle(request);
    const refusal = (await isOfOwner(request, rules)) ? null : await refusalFor(request, rules);
    if (refusal === null) return handle(request);
    const isOverview = request.method === "GET" && OVERVIEW.test(path);
    return isOverview ? handle({ ...request, isAnonymous: true }) : refusal;
  };
}

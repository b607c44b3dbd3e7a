/**
 * Logins on the web port: a request needs a token.
 *
 * Programs send it as `Authorization: Bearer TOKEN`. A browser gets a page that asks for it, and
 * keeps it in a cookie, which pages of other sites cannot use. Where a directory knows passwords,
 * the page takes one, too, and exchanges it for a token. No token is needed by masters and workers
 * with their certificates, and for what shows nothing of files.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import { isLoopbackAddress } from "../../base/world/addresses.ts";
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
  /** Lets this host's accounts in without a token, where the RPC ports believe any name. */
  readonly isLoopbackTrusted?: boolean;
  /** Left out: there are tokens only. */
  readonly passwords?: PasswordLogin;
  /** Whether a user may see everything, as the pages do. */
  readonly isAdministrator: (user: string) => Promise<boolean>;
};

const LOGIN = "/login";
const COOKIE = "rockpool-login";
const BODY_BYTES_MAX = 4096;
/** Metrics, the page itself without its data, and edge clients, which have logins of their own. */
const OPEN = /^\/(metrics|assets|edge)(\/|$)/;
/** A proxy on this machine passes on requests from elsewhere. */
const PROXY_HEADERS = ["forwarded", "x-forwarded-for", "x-real-ip"];

function isFromHere({ peer, headers }: WebRequest): boolean {
  const address = peer.slice(0, peer.lastIndexOf(":"));
  return isLoopbackAddress(address) && PROXY_HEADERS.every((name) => headers[name] === undefined);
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
<p>An administrator makes a token on a host of the cluster: <code>rockpool token add USER</code></p>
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

async function logIn(request: WebRequest, rules: LoginRules): Promise<WebReply> {
  if (request.method !== "POST") return loginPage("", rules);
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
      ...plainText(401, "Send a token: Authorization: Bearer TOKEN (rockpool token add USER)"),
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
    const isOpen = FOR_ANYBODY.includes(path) || OPEN.test(path);
    const isTrusted = isMember || (rules.isLoopbackTrusted === true && isFromHere(request));
    if (isOpen || isTrusted) return handle(request);
    return (await refusalFor(request, rules)) ?? handle(request);
  };
}

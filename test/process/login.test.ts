/**
 * Logins by tokens: where they are required, nobody acts as another user on the RPC ports, and the
 * web ports show strangers nothing of files.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request as ask, get } from "node:https";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { loginTokenHash, loginTokenId } from "../../src/base/world/login_token.ts";
import { type ConnectOptions, FileSystem } from "../../src/client/file_system.ts";
import { GROUPS, PEOPLE, READER, Slapd, whyNoSlapd } from "../../src/network/ldap/slapd_fixture.ts";
import { BlockWorker } from "../../src/network/proto/gen/block_worker.ts";
import { openChannel } from "../../src/network/rpc/channel.ts";
import { TestCertificates } from "../../src/network/tls/certificate_fixture.ts";
import { tlsOptions } from "../../src/network/tls/dial.ts";
import { newKeyFile, SECRETS_FILE } from "../../src/network/tls/sealed_options.ts";
import { runAsProcess } from "./commands.ts";
import { LocalCluster } from "./local_cluster.ts";
import { checkRoles } from "./roles.ts";

function reasonToSkip(): string | false {
  if (process.getuid?.() !== 0) return "mounting needs root";
  return existsSync("/dev/fuse") ? false : "there is no /dev/fuse";
}

describe("logins", () => {
  let made: TestCertificates;
  let cluster: LocalCluster;
  let tls = "";
  let slapd: Slapd | null = null;
  const definitions: string[] = [];

  before(async () => {
    made = await TestCertificates.make();
    tls = made.folder(null);
    const own = made.folder(await made.issue());
    definitions.push(
      "alluxio.network.tls.enabled=true",
      "alluxio.security.authentication.type=CUSTOM",
      `rockpool.security.dir=${own}`,
      `rockpool.edge.tokens.path=${join(own, "tokens")}`,
    );
    writeFileSync(join(own, "tokens"), "");
    writeFileSync(join(own, SECRETS_FILE), newKeyFile());
    if (whyNoSlapd === false) {
      slapd = await Slapd.start(own);
      writeFileSync(join(own, "reader"), READER.password);
      const settings = {
        ...{ url: slapd.startTlsUrl, "ca.path": join(own, "ca.pem") },
        ...{ "bind.dn": READER.dn, "bind.password.path": join(own, "reader") },
        ...{ "user.base": PEOPLE, "group.base": GROUPS },
      };
      for (const [name, value] of Object.entries(settings))
        definitions.push(`rockpool.security.ldap.${name}=${value}`);
    }
    cluster = await LocalCluster.start({ masters: 1, workers: 1, definitions });
  });
  after(async () => {
    await cluster?.stop();
    await slapd?.remove();
    made?.remove();
  });

  async function command(...words: readonly string[]): Promise<string> {
    const given = definitions.map((definition) => `-D${definition}`);
    const { exit, stdout, stderr } = await cluster.cli(words[0] ?? "", ...given, ...words.slice(1));
    assert.equal(exit, 0, stdout + stderr);
    return stdout.trim();
  }

  async function as<T>(
    options: Pick<ConnectOptions, "user" | "token">,
    work: (files: FileSystem) => Promise<T>,
  ): Promise<T> {
    const files = await FileSystem.connect({
      ...{ masters: cluster.masters, tls, authentication: "CUSTOM" },
      ...options,
    });
    try {
      return await work(files);
    } finally {
      await files.close();
    }
  }

  test("a user needs a token, and has it for themselves only, until it is removed", async () => {
    await command("fs", "mkdir", "/ann");
    await command("fs", "chown", "ann", "/ann");
    const token = await command("token", "add", "ann");
    const write = (files: FileSystem) =>
      files.writeFile("/ann/file", "mine", { isOverwrite: true });
    await as({ user: "ann", token }, write);
    assert.equal(
      await as({ user: "ann", token }, async (files) =>
        Buffer.from(await files.readFile("/ann/file")).toString(),
      ),
      "mine",
    );
    const refused = { status: "UNAUTHENTICATED", message: /has no valid token/ };
    await assert.rejects(as({ user: "ann" }, write), refused);
    await assert.rejects(as({ user: cluster.user, token }, write), refused);
    await as({ user: "ann", token }, async (files) => {
      await write(files);
      assert.match(await command("token", "list"), /^ann\twrite\t[0-9a-f]{12}\t-$/m);
      await command("token", "remove", "ann");
      await assert.rejects(as({ user: "ann", token }, write), refused);
      await cluster.until("ann is logged out", () =>
        files.exists("/ann").then(
          () => false,
          (error: Error) => refused.message.test(error.message),
        ),
      );
    });
    const inFile = await command("token", "add", "ann", "--file");
    await as({ user: "ann", token: inFile }, write);
  });

  test("login keeps a token of its own, which ends with logout", async () => {
    const variables = { ALLUXIO_CONF_DIR: join(cluster.dir, "conf"), HOME: cluster.dir };
    const given = ["alluxio.network.tls.enabled=true", `rockpool.security.dir=${tls}`];
    const asClient = (words: readonly string[], input = "") =>
      runAsProcess(
        variables,
        [words[0] ?? "", ...given.map((one) => `-D${one}`), ...words.slice(1)],
        input,
      );
    const token = await command("token", "add", "eve", "--days", "1", "--label", "first login");
    const done = await asClient(["login", "eve"], `${token}\n`);
    assert.match(done.stdout, /^Logged in as eve until /, done.stderr);
    const { stderr } = await asClient(["login", "eve"], `${token}\n`);
    const [, earlier = ""] = /^The earlier login .* token remove (\w+)$/m.exec(stderr) ?? [];
    await command("token", "remove", earlier);
    await command("token", "remove", loginTokenId(loginTokenHash(token) ?? new Uint8Array(0)));
    assert.match(await command("token", "list"), /^eve\twrite\t\S+\t\S+\tlogin on \S+$/m);
    assert.match((await asClient(["logout"])).stdout, /eve is logged out/);
    assert.doesNotMatch(await command("token", "list"), /^eve/m);
  });

  describe("with an LDAP directory", { skip: whyNoSlapd }, () => {
    const bob = { user: "bob", token: "bob's password" };

    test("a user reads and writes with a password, and by groups of the directory", async () => {
      await command("fs", "mkdir", "/users");
      await command("fs", "chgrp", "users", "/users");
      await command("fs", "chmod", "770", "/users");
      await as(bob, async (files) => {
        await files.writeFile("/users/file", "of bob");
        const { owner, group } = await files.getStatus("/users/file");
        assert.deepEqual([owner, group], ["bob", "users"]);
        assert.equal(Buffer.from(await files.readFile("/users/file")).toString(), "of bob");
      });
      for (const wrong of [
        { user: "bob", token: "ann's password" },
        { user: cluster.user, token: "bob's password" },
      ])
        await assert.rejects(
          as(wrong, (files) => files.exists("/users")),
          { status: "UNAUTHENTICATED", message: /has no valid token or password/ },
        );
    });

    test("login and the web port exchange a password for a token", async () => {
      const variables = { ALLUXIO_CONF_DIR: join(cluster.dir, "conf"), HOME: cluster.dir };
      const given = ["-Dalluxio.network.tls.enabled=true", `-Drockpool.security.dir=${tls}`];
      const done = await runAsProcess(variables, ["login", ...given, "bob"], `${bob.token}\n`);
      assert.match(done.stdout, /^Logged in as bob until /, done.stderr);
      assert.match(await command("token", "list"), /^bob\twrite\t/m);
      const logIn = async (port: number, user: string, password: string) => {
        const sent = ask({
          ...{
            ...tlsOptions(tls, "localhost"),
            port,
            path: "/login",
            method: "POST",
            agent: false,
          },
          headers: { "x-forwarded-for": "192.0.2.7" },
        });
        sent.end(new URLSearchParams({ user, token: password }).toString());
        const [response] = (await once(sent, "response")) as [IncomingMessage];
        let page = "";
        for await (const piece of response) page += String(piece);
        return { status: response.statusCode, cookie: response.headers["set-cookie"]?.[0], page };
      };
      for (const kind of ["master", "worker"] as const) {
        const { webPort } = cluster.node(kind, 1);
        const carol = await logIn(webPort, "carol", "carol's password");
        assert.equal(carol.status, 303, carol.page);
        assert.match(carol.cookie ?? "", /^rockpool-login=rpt_/);
        assert.match((await logIn(webPort, "carol", "wrong")).page, /password is wrong/);
        assert.match((await logIn(webPort, "bob", bob.token)).page, /no administrator/);
      }
    });

    test("without the directory, tokens still work, and nobody else gets in", async () => {
      const token = await command("token", "add", "ann");
      await slapd?.stop();
      await assert.rejects(
        as({ user: "carol", token: "not asked before" }, (files) => files.exists("/")),
        { status: "UNAUTHENTICATED", message: /The LDAP directory does not answer/ },
      );
      assert.equal(await as({ user: "ann", token }, (files) => files.exists("/")), true);
      await slapd?.run();
    });
  });

  test("a mount acts as the user who has logged in", { skip: reasonToSkip() }, async () => {
    const home = join(cluster.dir, "home of kim");
    const folder = join(cluster.dir, "files of kim");
    mkdirSync(home);
    const variables = { ALLUXIO_CONF_DIR: join(cluster.dir, "conf"), HOME: home };
    const given = [
      ...["alluxio.network.tls.enabled=true", `rockpool.security.dir=${tls}`],
      `alluxio.logs.dir=${home}`,
    ];
    const asKim = async (words: readonly string[], input = "") => {
      const line = [words[0] ?? "", ...given.map((one) => `-D${one}`), ...words.slice(1)];
      const { exit, stdout, stderr } = await runAsProcess(variables, line, input);
      assert.equal(exit, 0, stdout + stderr);
    };
    await command("fs", "mkdir", "/kim");
    await command("fs", "chown", "kim", "/kim");
    await command("fs", "chmod", "700", "/kim");
    await asKim(["login", "kim"], `${await command("token", "add", "kim")}\n`);
    await asKim(["mount", "/kim", folder]);
    try {
      writeFileSync(join(folder, "file"), "mine");
      assert.equal(readFileSync(join(folder, "file"), "utf8"), "mine");
      assert.match(await command("fs", "ls", "/kim"), /\bkim\b/);
    } finally {
      await asKim(["unmount", folder]);
    }
  });

  test("workers give blocks only to those who may read the file", async () => {
    await command("fs", "mkdir", "/open");
    await command("fs", "chmod", "777", "/open");
    const ann = { user: "ann", token: await command("token", "add", "ann") };
    const bob = { user: "bob", token: await command("token", "add", "bob") };
    const [blockId = -1n] = await as(ann, async (files) => {
      for (const writeType of ["MUST_CACHE", "CACHE_THROUGH", "THROUGH"] as const)
        await files.writeFile(`/open/${writeType}`, "secret", { mode: 0o600, writeType });
      assert.equal(Buffer.from(await files.readFile("/open/THROUGH")).toString(), "secret");
      const { blocks } = await files.getStatus("/open/CACHE_THROUGH");
      return blocks.map(({ id }) => id);
    });
    const { rpcPort: port } = cluster.node("worker", 1);
    const read = async (auth: { readonly user: string; readonly token: string }) => {
      const channel = openChannel({
        ...{ host: "localhost", port },
        auth: { kind: "simple", tls, ...auth },
      });
      try {
        await channel.unary(BlockWorker.methods.Cache, { blockId, length: 6 });
        await channel.unary(BlockWorker.methods.FreeWorker, {});
      } finally {
        channel.close();
      }
    };
    await assert.rejects(read(bob), {
      status: "PERMISSION_DENIED",
      message: /user=bob, access=r--, path=\/open\/CACHE_THROUGH/,
    });
    await assert.rejects(read(ann), {
      status: "PERMISSION_DENIED",
      message: /ann may not administer workers/,
    });
  });

  test("a file that is renamed or removed while it is read", async () => {
    const ann = { user: "ann", token: await command("token", "add", "ann") };
    await as(ann, async (files) => {
      const [from, to] = ["/open/first", "/open/second"];
      const read = (bytes: Uint8Array) => Buffer.from(bytes).toString();
      await files.writeFile(from, "bytes", { writeType: "CACHE_THROUGH" });
      const opened = await files.openFile(from);
      assert.equal(read(await opened.readAt(0, 5)), "bytes");
      await files.rename(from, to);
      assert.equal(read(await files.readFile(to)), "bytes");
      assert.equal(read(await opened.readAt(0, 5)), "bytes");
      await files.rename(to, from);
      const again = await files.openFile(from);
      await files.delete(from);
      await files.writeFile(from, "other", { writeType: "THROUGH" });
      assert.equal(read(await files.readFile(from)), "other");
      await assert.rejects(again.readAt(0, 5), { status: "OUT_OF_RANGE" });
    });
  });

  test("every RPC refuses those who may not call it", async () => {
    await command("fs", "mkdir", "/closed");
    await command("fs", "chmod", "700", "/closed");
    await command("fs", "copyFromLocal", "README.md", "/closed/file");
    await command("fs", "chmod", "600", "/closed/file");
    const status = await command("fs", "stat", "--format", "json", "/closed/file");
    const blockId = BigInt(JSON.parse(status).blocks[0].id);
    const login = async (user: string) => {
      const token = await command("token", "add", user);
      return { kind: "simple", tls, user, token } as const;
    };
    const [eve, owner] = [await login("eve"), await login(cluster.user)];
    for (const kind of ["master", "worker"] as const) {
      const port = cluster.node(kind, 1).rpcPort;
      const who = {
        stranger: { port, auth: { ...owner, token: undefined } },
        users: [{ port, auth: eve }],
        administrator: { port, auth: owner },
      };
      await checkRoles(`RPC port of ${kind}s`, who, { path: "/closed/file", blockId });
    }
  });

  test("secret options of a mount are nowhere on a disk, and still open its store", async () => {
    const folder = join(cluster.dir, "mounted");
    const secret = `secret-${randomBytes(8).toString("hex")}`;
    mkdirSync(folder);
    writeFileSync(join(folder, "file"), "from the store");
    const options = ["s3a.accessKeyId=key", `s3a.secretKey=${secret}`];
    const given = options.flatMap((option) => ["--option", option]);
    await command("fs", "mount", ...given, "/mounted", folder);
    assert.equal(await command("fs", "cat", "/mounted/file"), "from the store");
    await command("journal", "backup", cluster.dir, "--local");
    const files = readdirSync(cluster.dir, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name));
    const known = files.flatMap((path) => {
      try {
        return [readFileSync(path).toString("latin1")];
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "ENOENT") return []; // the cluster runs on
        throw error;
      }
    });
    assert.ok(known.some((text) => text.includes("sealed:1:")));
    assert.ok(!known.some((text) => text.includes(secret)));
  });

  test("the web port asks for a token, on its own host too", async () => {
    const { webPort: port } = cluster.node("master", 1);
    const ask = async (path: string, headers: Readonly<Record<string, string>>) => {
      const request = get({ ...tlsOptions(tls, "localhost"), port, path, headers, agent: false });
      const [response] = (await once(request, "response")) as [IncomingMessage];
      response.resume();
      return response.statusCode;
    };
    const elsewhere = { "x-forwarded-for": "192.0.2.7" };
    const status = "/api/v1/master/webui_browse";
    assert.equal(await ask(status, {}), 401);
    assert.equal(await ask(status, elsewhere), 401);
    assert.equal(await ask("/metrics/prometheus/", elsewhere), 200);
    const token = await command("token", "add", cluster.user);
    const authorization = `Bearer ${token}`;
    assert.equal(await ask(status, { ...elsewhere, authorization }), 200);
  });
});

/** Logins against a real server, OpenLDAP's. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { TestCertificates } from "../tls/certificate_fixture.ts";
import { type DirectoryOptions, LdapDirectory } from "./directory.ts";
import { BASE, GROUPS, PEOPLE, READER, Slapd, whyNoSlapd } from "./slapd_fixture.ts";

describe("an LDAP directory", { skip: whyNoSlapd }, () => {
  let made: TestCertificates;
  let slapd: Slapd;
  let own = "";
  let nowMs = 0;
  const problems: string[] = [];

  before(async () => {
    made = await TestCertificates.make();
    own = made.folder(await made.issue());
    writeFileSync(join(own, "reader"), `${READER.password}\n`);
    slapd = await Slapd.start(own);
  });
  after(async () => {
    await slapd?.remove();
    made?.remove();
  });

  function directory(given: Partial<DirectoryOptions> = {}): LdapDirectory {
    problems.length = 0;
    return new LdapDirectory({
      urls: [slapd.tlsUrl],
      caPath: join(own, "ca.pem"),
      account: { dn: READER.dn, passwordPath: join(own, "reader") },
      users: { base: PEOPLE, attribute: "uid", filter: null },
      groupBase: GROUPS,
      clock: { monotonicMs: () => nowMs },
      onProblem: (url, reason) => problems.push(`${url} ${reason}`),
      ...given,
    });
  }

  test("isRight() is true for the user's password only", async () => {
    for (const url of [slapd.tlsUrl, slapd.startTlsUrl]) {
      const users = directory({ urls: [url] });
      assert.equal(await users.isRight("ann", "ann's password"), true, url);
      for (const [user, password] of [
        ["ann", "bob's password"],
        ["ann", ""],
        ["nobody", "ann's password"],
        ["ANN", "ann's password"],
        ["a*", "ann's password"],
        ["ann)(uid=*", "ann's password"],
        ["nopassword", "any"],
        ["", "ann's password"],
      ] as const)
        assert.equal(await users.isRight(user, password), false, `${user}: ${password}`);
      assert.deepEqual(problems, []);
    }
  });

  test("isRight() honours the filter, and refuses a name that is there twice", async () => {
    const filter = "(!(uid=bob))";
    const users = directory({ users: { base: PEOPLE, attribute: "uid", filter } });
    assert.equal(await users.isRight("ann", "ann's password"), true);
    assert.equal(await users.isRight("bob", "bob's password"), false);
    await assert.rejects(users.isRight("twice", "first"), {
      status: "UNAUTHENTICATED",
      message: /Several entries .* twice/,
    });
  });

  test("groupsOf() finds groups by entry, name and number, the primary one first", async () => {
    assert.deepEqual(await directory().groupsOf("ann"), ["users", "admins", "data"]);
    assert.deepEqual(await directory().groupsOf("nobody"), []);
    assert.deepEqual(await directory({ groupBase: null }).groupsOf("ann"), []);
  });

  test("groupsOf() takes no user for a group when the base covers both", async () => {
    assert.deepEqual(await directory({ groupBase: BASE }).groupsOf("bob"), ["users"]);
  });

  test("groupsOf() finds Active Directory's primary group and nested security groups", async () => {
    const groups = await directory().groupsOf("wendy");
    assert.deepEqual(groups, ["Domain Users", "All", "Division", "Team", "Unit"]);
  });

  test("nobody gets in without an answer, and another server is asked", async () => {
    const refused = { status: "UNAUTHENTICATED", message: /LDAP directory does not answer/ };
    const users = directory();
    assert.equal(await users.isRight("ann", "ann's password"), true);
    await slapd.stop();
    assert.equal(await users.isRight("ann", "ann's password"), true, "the answer is still known");
    nowMs += 60_000;
    await assert.rejects(users.isRight("ann", "ann's password"), refused);
    await assert.rejects(users.isRight("bob", "bob's password"), refused);
    assert.equal(problems.length, 1, "a silent directory is not asked by each login");
    await assert.rejects(users.groupsOf("ann"), { status: "UNAVAILABLE" });
    await slapd.run();
    nowMs += 60_000;
    assert.equal(await users.isRight("ann", "ann's password"), true);
    const both = directory({ urls: ["ldaps://localhost:1", slapd.tlsUrl] });
    assert.equal(await both.isRight("ann", "ann's password"), true);
    assert.match(problems.join(), /^ldaps:\/\/localhost:1 .*ECONNREFUSED/);
  });

  test("no password goes to a server that cannot be trusted, or speaks without TLS", async () => {
    const other = await TestCertificates.make();
    const caPath = join(other.folder(null), "ca.pem");
    for (const url of [slapd.tlsUrl, slapd.startTlsUrl]) {
      await assert.rejects(directory({ urls: [url], caPath }).isRight("ann", "ann's password"));
      assert.match(problems.join(), /certificate/);
    }
    other.remove();
    const heard: Buffer[] = [];
    const sockets: Socket[] = [];
    // Refuses StartTLS, as a server without certificates does.
    const refusal = Buffer.from("300c02010278070a010204000400", "hex");
    const plain = createServer((socket) => {
      sockets.push(socket);
      socket.on("data", (bytes: Buffer) => {
        heard.push(bytes);
        socket.write(refusal);
      });
    });
    await new Promise<void>((resolve) => plain.listen(0, "127.0.0.1", resolve));
    const address = plain.address();
    assert.ok(typeof address === "object" && address !== null);
    const urls = [`ldap://127.0.0.1:${address.port}`];
    await assert.rejects(directory({ urls }).isRight("ann", "ann's password"));
    assert.equal(heard.length, 1);
    assert.doesNotMatch(Buffer.concat(heard).toString("latin1"), /password/);
    for (const socket of sockets) socket.destroy();
    await new Promise((resolve) => plain.close(resolve));
  });

  test("a wrong password of the searching account is a problem of the server", async () => {
    const account = { dn: READER.dn, passwordPath: join(own, "ca.pem") };
    await assert.rejects(directory({ account }).isRight("ann", "ann's password"));
    assert.match(problems.join(), /refuses the account that looks for users/);
  });
});

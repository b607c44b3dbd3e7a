import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { CommonKeys } from "./common_keys.ts";
import { environmentAssignments, javaOptions, shellWords } from "./environment.ts";
import { defaultHome, type LoadOptions, loadConfiguration } from "./load.ts";
import { MasterKeys } from "./master_keys.ts";

let home = "";
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), "conf-"));
  mkdirSync(join(home, "conf"));
});
afterEach(() => rmSync(home, { recursive: true }));

const load = (options: Partial<LoadOptions> = {}) =>
  loadConfiguration({ kind: "master", definitions: [], variables: {}, home, ...options });
const write = (name: string, text: string) => writeFileSync(join(home, "conf", name), text);

test("loadConfiguration() works without any file, in the folder where it is started", () => {
  const { configuration, siteFile } = load();
  assert.equal(configuration.get(CommonKeys.confDir), join(home, "conf"));
  assert.equal(configuration.get(MasterKeys.journalFolder), join(home, "journal"));
  assert.equal(configuration.source("alluxio.home"), "DEFAULT");
  assert.equal(siteFile, null);
});

test("loadConfiguration() ranks -D over JAVA_OPTS over variables over the site file", () => {
  write(
    "alluxio-site.properties",
    "alluxio.master.rpc.port=1\nalluxio.master.web.port=1\n" +
      "alluxio.master.hostname=one\nalluxio.debug=true",
  );
  const { configuration } = load({
    definitions: ["alluxio.master.rpc.port=4"],
    variables: {
      ALLUXIO_JAVA_OPTS: "-Xmx1g -Dalluxio.master.rpc.port=3 -Dalluxio.master.web.port=3",
      ALLUXIO_MASTER_JAVA_OPTS: '"-Dalluxio.master.web.port=33"',
      ALLUXIO_MASTER_RPC_PORT: "2",
      ALLUXIO_MASTER_HOSTNAME: "two",
    },
  });
  assert.equal(configuration.get(MasterKeys.rpcPort), 4);
  assert.equal(configuration.get(MasterKeys.webPort), 33);
  assert.equal(configuration.get(MasterKeys.hostname), "two");
  assert.equal(configuration.source("alluxio.master.hostname"), "ENVIRONMENT");
  assert.equal(configuration.get(CommonKeys.debug), true);
});

test("loadConfiguration() finds the site file in a folder that alluxio-env.sh names", () => {
  const other = join(home, "other");
  mkdirSync(other);
  const site = join(other, "alluxio-site.properties");
  writeFileSync(site, "");
  for (const line of [
    `ALLUXIO_CONF_DIR=${other}`,
    `ALLUXIO_JAVA_OPTS=-Dalluxio.conf.dir=${other}`,
    `ALLUXIO_MASTER_JAVA_OPTS=-Dalluxio.site.conf.dir=/none,${other}/`,
  ]) {
    write("alluxio-env.sh", line);
    assert.deepEqual([load().siteFile, load().warnings], [site, []], line);
  }
  write("alluxio-site.properties", "");
  const own = join(home, "conf/alluxio-site.properties");
  assert.deepEqual(load().warnings, [`${site} has no effect: ${own} is read in its place`]);
});

test("loadConfiguration() names the files that are not read in a folder that alluxio-env.sh names", () => {
  const other = join(home, "other");
  mkdirSync(other);
  for (const name of ["alluxio-env.sh", "masters", "workers"]) writeFileSync(join(other, name), "");
  symlinkSync(join(other, "workers"), join(home, "conf/workers"));
  const options = { variables: { PATH: process.env["PATH"] } };
  const unread = (name: string) =>
    `${join(other, name)} has no effect: ${name} counts only in ${join(home, "conf")}`;
  write("alluxio-env.sh", `ALLUXIO_CONF_DIR=${other}`);
  assert.deepEqual(load(options).warnings, [unread("alluxio-env.sh"), unread("masters")]);
  write("alluxio-env.sh", `ALLUXIO_CONF_DIR=${other}\n. "$ALLUXIO_CONF_DIR/alluxio-env.sh"`);
  assert.deepEqual(load(options).warnings, [unread("masters")]);
});

test("loadConfiguration() reads a site file as Windows saves it", () => {
  const bytes = Buffer.from("\ufeffalluxio.debug=true\r\nalluxio.master.rpc.port=7\r\n");
  writeFileSync(join(home, "conf", "alluxio-site.properties"), bytes);
  const { configuration } = load();
  assert.equal(configuration.get(CommonKeys.debug), true);
  assert.equal(configuration.get(MasterKeys.rpcPort), 7);
});

test("loadConfiguration() names file and line of a bad value", () => {
  write("alluxio-site.properties", "\n\nalluxio.master.rpc.port=many");
  assert.throws(() => load(), /"many" of alluxio.master.rpc.port \(.*alluxio-site.properties:3\)/);
});

/** Each line of the file, and what a variable then is. */
const BASH: readonly (readonly [string, string, string | undefined])[] = [
  ["export ALLUXIO_A=$(echo a)", "ALLUXIO_A", "a"],
  ['ALLUXIO_A="-Da=1\n -Db=2"', "ALLUXIO_A", "-Da=1\n -Db=2"],
  ["export ALLUXIO_B=b ALLUXIO_A=a", "ALLUXIO_A", "a"],
  ["if false; then\n  ALLUXIO_A=1\nfi", "ALLUXIO_A", undefined],
  ["unset ALLUXIO_GIVEN", "ALLUXIO_GIVEN", undefined],
  ['ALLUXIO_GIVEN+=" and more"', "ALLUXIO_GIVEN", "given and more"],
  ["ALLUXIO_A='$HOME' # plain\r\nexport ALLUXIO_B=\"b c\"\r\n", "ALLUXIO_A", "$HOME"],
  [`\ufeffALLUXIO_A=\${ALLUXIO_GIVEN:-x}\r\n`, "ALLUXIO_A", "given"],
  ["ALLUXIO_A=$ALLUXIO_CONF_DIR; echo out; echo err >&2; cat; false", "ALLUXIO_A", "conf"],
  ["ALLUXIO_CONF_DIR=$ALLUXIO_CONF_DIR; echo", "ALLUXIO_CONF_DIR", undefined],
];

test("loadConfiguration() has bash say what alluxio-env.sh means", () => {
  const variables = { PATH: process.env["PATH"], ALLUXIO_GIVEN: "given" };
  for (const [text, name, expected] of BASH) {
    writeFileSync(join(home, "conf", "alluxio-env.sh"), text);
    const loaded = load({ variables });
    const value = loaded.variables[name];
    assert.equal(value === join(home, "conf") ? "conf" : value, expected, String(text));
    assert.doesNotMatch(loaded.warnings.join(), /line/);
  }
});

test("loadConfiguration() tells which lines of alluxio-env.sh fail, and nothing that they hold", () => {
  const variables = { PATH: process.env["PATH"] };
  write("alluxio-env.sh", "\nALLUXIO_MASTER_HOSTNAME=$(no-such-command)\nALLUXIO_DEBUG=true");
  const { configuration, warnings } = load({ variables });
  assert.equal(configuration.get(CommonKeys.debug), true);
  assert.match(warnings.join("\n"), /^\S+alluxio-env\.sh: line 2: no-such-command: [^\n]*$/);
  for (const [text, expected] of [
    ["\nPASSWORD=secret)", /alluxio-env\.sh cannot be read: line 2: syntax error/],
    ["\r\nPASSWORD=secret)\r\n", /alluxio-env\.sh cannot be read: .*line 2: syntax error/],
    ["echo secret; exit 3", /alluxio-env\.sh cannot be read: it ends the shell \(exit code 3\)/],
  ] as const) {
    write("alluxio-env.sh", text);
    assert.throws(
      () => load({ variables }),
      ({ message }: Error) => expected.test(message) && !message.includes("secret"),
      text,
    );
  }
});

test("loadConfiguration() names variables of alluxio-env.sh that nothing reads", () => {
  write(
    "alluxio-env.sh",
    "ALLUXIO_MASTER_HOSTNAM=m1\nALLUXIO_BASE=/x\nALLUXIO_RAM_FOLDER=$ALLUXIO_BASE/y\nALLUXIO_LOGSERVER_JAVA_OPTS=-Xmx1g",
  );
  const { warnings } = load({ variables: { PATH: process.env["PATH"], ALLUXIO_OF_NOBODY: "1" } });
  assert.deepEqual(warnings.map((text) => text.replace(/^.*\.sh: /, "")).sort(), [
    "ALLUXIO_LOGSERVER_JAVA_OPTS has no effect: nothing here reads it",
    "ALLUXIO_MASTER_HOSTNAM has no effect: did you mean ALLUXIO_MASTER_HOSTNAME?",
  ]);
});

test("loadConfiguration() names a definition that is joined to the option before it", () => {
  write("alluxio-env.sh", 'ALLUXIO_JAVA_OPTS="-Xmx1g-Dalluxio.debug=true -Drockpool.core=js"');
  assert.deepEqual(
    load().warnings.map((text) => text.replace(/^.*\.sh: /, "")),
    ["alluxio.debug has no effect: it is part of the option before it in ALLUXIO_JAVA_OPTS"],
  );
});

test("loadConfiguration() names definitions without -D, and those in an array", () => {
  const variables = { PATH: process.env["PATH"] };
  for (const value of ['"-D alluxio.debug=true"', "alluxio.debug=true", "(-Dalluxio.debug=true)"]) {
    write("alluxio-env.sh", `ALLUXIO_JAVA_OPTS=${value}`);
    assert.match(load({ variables }).warnings.join(), /has no effect: it (needs -D|is an array)/);
  }
});

test("loadConfiguration() lets a script with Windows line ends find its neighbours", () => {
  write("more.sh", "ALLUXIO_DEBUG=true");
  for (const folder of [
    `$(dirname "\${BASH_SOURCE[0]}")`,
    "$(dirname $BASH_SOURCE)",
    `\${BASH_SOURCE%/*}`,
  ]) {
    write("alluxio-env.sh", `. "${folder}/more.sh"\r\n`);
    assert.equal(
      load({ variables: { PATH: process.env["PATH"] } }).variables["ALLUXIO_DEBUG"],
      "true",
    );
  }
});

test("loadConfiguration() needs bash for scripts only", () => {
  const variables = { PATH: home };
  write("alluxio-env.sh", "# a comment\n\nexport ALLUXIO_DEBUG=true # plain");
  assert.equal(load({ variables }).configuration.get(CommonKeys.debug), true);
  write("alluxio-env.sh", "export ALLUXIO_DEBUG=$TRUE");
  assert.throws(() => load({ variables }), /alluxio-env\.sh cannot be read: .*no bash on the PATH/);
});

test("loadConfiguration() looks in more folders after the first", () => {
  mkdirSync(join(home, "other"));
  writeFileSync(join(home, "other", "alluxio-site.properties"), "alluxio.master.rpc.port=9");
  const found = load({ moreConfDirs: [join(home, "other")] });
  assert.equal(found.configuration.get(MasterKeys.rpcPort), 9);
  assert.equal(found.siteFile, join(home, "other", "alluxio-site.properties"));
  write("alluxio-site.properties", "");
  assert.equal(
    load({ moreConfDirs: [join(home, "other")] }).configuration.get(MasterKeys.rpcPort),
    19998,
  );
});

test("defaultHome() is the package's folder, but never one in node_modules", () => {
  assert.equal(defaultHome("/opt/rockpool", "/here"), "/opt/rockpool");
  assert.equal(defaultHome("/here/node_modules/rockpool", "/here"), "/here");
});

test("loadConfiguration() refuses a -D without a key", () => {
  assert.throws(() => load({ definitions: ["nonsense"] }), /-Dnonsense is not of the form/);
});

test("javaOptions() takes only the options of this kind of process", () => {
  const variables = { ALLUXIO_WORKER_JAVA_OPTS: "-Da=1", ALLUXIO_USER_JAVA_OPTS: "-Da=2" };
  assert.deepEqual(
    javaOptions(variables, "worker").map(({ value }) => value),
    ["1"],
  );
  assert.deepEqual(javaOptions(variables, "master"), []);
});

test("environmentAssignments() leaves variables alone that name no key", () => {
  assert.deepEqual(environmentAssignments({ ALLUXIO_NO_SUCH_THING: "1", PATH: "/bin" }), []);
});

test("shellWords() takes quotes off", () => {
  assert.deepEqual(shellWords(`-Da="x y" '-Db=z' c\\ d`), ["-Da=x y", "-Db=z", "c d"]);
});

test("loadConfiguration() reads values in UTF-8 beside comments in Latin-1", () => {
  const save = (name: string, utf8: string, latin1: string) => {
    const bytes = Buffer.concat([Buffer.from(utf8), Buffer.from(latin1, "latin1")]);
    writeFileSync(join(home, "conf", name), bytes);
  };
  const journal = "\ufeffalluxio.master.journal.folder=/größe\r\n";
  save("alluxio-site.properties", journal, "# geändert\nalluxio.master.metastore.dir=/m # Maß");
  save("alluxio-env.sh", "ALLUXIO_NOTE=$(echo größe)\n", "# geändert\ntrue # Maß\n");
  const { configuration, variables } = load({ variables: { PATH: process.env["PATH"] } });
  assert.equal(configuration.get(MasterKeys.journalFolder), "/größe");
  assert.equal(configuration.get(MasterKeys.metastoreDir), "/m");
  assert.equal(variables["ALLUXIO_NOTE"], "größe");
});

test("loadConfiguration() names the file and line of a value that is not UTF-8", () => {
  for (const name of ["alluxio-site.properties", "alluxio-env.sh"]) {
    const path = join(home, "conf", name);
    for (const [bytes, line] of [
      [Buffer.from("# für\r\nA=1\r\nB=/maß\r\n", "latin1"), 3],
      [Buffer.from('A="1 #ß"', "latin1"), 1],
      [Buffer.from("\ufeff# note\r\nA=1\r\n", "utf16le"), 1],
      [Buffer.concat([Buffer.from("A=1\n"), Buffer.from("B=2\r\n", "utf16le")]), 2],
    ] as const) {
      writeFileSync(path, bytes);
      assert.throws(() => load(), { message: `${path}:${line}: this line is not UTF-8` });
    }
    writeFileSync(path, "");
  }
});

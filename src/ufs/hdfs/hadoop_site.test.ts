import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeText } from "../../base/common/decode_text.ts";
import { nameNodesOf, readHadoopSites } from "./hadoop_site.ts";

const read = (texts: readonly string[], variables?: ReadonlyMap<string, string>) =>
  readHadoopSites(
    texts.map((text) => ({ path: "site.xml", text })),
    variables,
  );

const site = (...pairs: readonly (readonly [string, string])[]) =>
  read([
    `<?xml version="1.0"?><!-- <property><name>no</name><value>1</value></property> --><configuration>${pairs
      .map(
        ([name, value]) =>
          `<property>\n <name> ${name} </name><value>${value}</value><final>true</final></property>`,
      )
      .join("\n")}</configuration>`,
  ]);

const of = (name: string) => `\${${name}}`;

test("readHadoopSites() understands all kinds of XML and variables, and overrides properties like Hadoop", () => {
  const found = site(
    ["a.b", " x &amp; y "],
    ["empty", ""],
    ["data", `<![CDATA[<a> &amp; ${of("b")}]]>`],
  );
  assert.deepEqual(
    [...found],
    [
      ["a.b", "x & y"],
      ["empty", ""],
      ["data", `<a> &amp; ${of("b")}`],
    ],
  );
  const property = (name: string, value: string, more = "") =>
    `<property ><name>${name}</name><value>${value}</value>${more}</property>`;
  const core = `\ufeff<?xml version="1.0"?>\r\n<?xml-stylesheet href="configuration.xsl"?><configuration xmlns:xi="x">
    ${property("fixed", "1", "<final> true </final>")}${property("host", "nn&#49;&#x2e;site")}
    <property name="short" value='"&lt;"'/>${property("nn", `${of("host")}:${of("port")}`)}</configuration>`;
  const hdfs = `<configuration>${property("fixed", "2")}${property("port", of("env.PORT:-8020"))}${property("loop", of("loop"))}
    ${property("home", `${of("env.HOME")}/${of("user.name")}/${of("unknown")}`)}</configuration><!-- end -->`;
  const variables = new Map([
    ["user.name", "ann"],
    ["HOME", "/h"],
  ]);
  assert.deepEqual(Object.fromEntries(read([core, hdfs], variables)), {
    ...{ fixed: "1", host: "nn1.site", short: '"<"', nn: "nn1.site:8020", port: "8020" },
    ...{ loop: of("loop"), home: `/h/ann/${of("unknown")}` },
  });
  for (const bad of ["", "text", "<a>", "<a></b>", "<a>\n<b</a>", "</a>"])
    assert.throws(() => read([bad]), /site\.xml:\d: /, bad);
});

test("readHadoopSites() refuses a DOCTYPE, and properties that are not UTF-8", () => {
  const xml = (value: string) =>
    `<configuration><!-- für -->\r\n<property><name>a</name><description>für</description>\r\n<value>${value}</value></property></configuration>`;
  const saved = (text: string, encoding: BufferEncoding) => () =>
    read([decodeText(Buffer.from(text, encoding))]).get("a");
  assert.equal(saved(`\ufeff${xml("ß")}`, "utf8")(), "ß");
  assert.equal(saved(xml("007"), "latin1")(), "007");
  assert.throws(saved(xml("ß"), "latin1"), /site\.xml:3: this line is not UTF-8/);
  for (const mark of ["", "\ufeff"])
    assert.throws(saved(mark + xml("b"), "utf16le"), /site\.xml:1: this line is not UTF-8/);
  assert.throws(saved(`\n<!DOCTYPE configuration>${xml("b")}`, "utf8"), /site\.xml:2: A DOCTYPE/);
});

test("nameNodesOf() finds the HTTP servers of one name node", () => {
  assert.deepEqual(nameNodesOf("hdfs://nn:8020/x", site()), ["nn:9870"]);
  assert.deepEqual(nameNodesOf("hdfs://nn/x", site()), ["nn:9870"]);
  assert.deepEqual(nameNodesOf("hdfs://a:8020,b:8020/", site()), ["a:9870", "b:9870"]);
  assert.deepEqual(nameNodesOf("webhdfs://nn:50070/x", site()), ["nn:50070"]);
  const known = site(
    ["dfs.namenode.rpc-address", "nn:9000"],
    ["dfs.namenode.http-address", "0.0.0.0:5000"],
    ["fs.defaultFS", "hdfs://nn:9000"],
  );
  assert.deepEqual(nameNodesOf("hdfs://nn:9000/x", known), ["nn:5000"]);
  assert.deepEqual(nameNodesOf("hdfs:///x", known), ["nn:5000"]);
  assert.deepEqual(nameNodesOf("hdfs://other:9000/x", known), ["other:9870"]);
  // Most site files leave the RPC address to fs.defaultFS.
  const usual = site(["fs.defaultFS", "hdfs://NN"], ["dfs.namenode.http-address", "nn:5000"]);
  assert.deepEqual(nameNodesOf("hdfs://nn:8020/x", usual), ["nn:5000"]);
  const alone = site(["dfs.namenode.http-address", "nn:5000"]);
  assert.deepEqual(nameNodesOf("hdfs://nn:8020/x", alone), ["nn:5000"]);
  assert.deepEqual(nameNodesOf("hdfs://other/x", alone), ["other:9870"]);
  const service = site(["dfs.namenode.http-address.one", "h:5000"]);
  assert.deepEqual(nameNodesOf("hdfs://one/x", service), ["h:5000"]);
});

test("nameNodesOf() finds the name nodes of a name service", () => {
  const service = site(
    ["dfs.ha.namenodes.ha", "nn1, nn2"],
    ["dfs.namenode.rpc-address.ha.nn1", "h1:8020"],
    ["dfs.namenode.http-address.ha.nn1", "h1:9871"],
    ["dfs.namenode.rpc-address.ha.nn2", "h2:8020"],
  );
  assert.deepEqual(nameNodesOf("hdfs://ha/x", service), ["h1:9871", "h2:9870"]);
});

test("nameNodesOf() says what is missing", () => {
  const named = site(["dfs.ha.namenodes.ha", "nn1"]);
  assert.throws(() => nameNodesOf("hdfs://ha/", named), /"nn1" has no address/);
  assert.throws(() => nameNodesOf("hdfs:///x", site()), /no site file has fs\.defaultFS/);
  const secure = site(["dfs.http.policy", "HTTPS_ONLY"]);
  assert.deepEqual(nameNodesOf("hdfs://h:1/", secure), ["https://h:9871"]);
  assert.deepEqual(nameNodesOf("swebhdfs://h:5/", site()), ["https://h:5"]);
});

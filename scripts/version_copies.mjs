/** Manifests that cannot refer to package.json. Each pattern matches only the version's text. */
const MAVEN = /(?<=^ {2}<version>)[^<]+/gm;

export const VERSION_COPIES = [
  { path: "deploy/helm/rockpool/Chart.yaml", pattern: /(?<=^(?:version|appVersion): ).+/gm },
  { path: "hadoop/client/pom.xml", pattern: MAVEN },
  { path: "hadoop/pom.xml", pattern: MAVEN },
  { path: "src/base/common/version.ts", pattern: /(?<=^export const VERSION = ")[^"]+/gm },
  { path: "workers-runtime/package.json", pattern: /(?<=^ {2}"version": ")[^"]+/gm },
];

/**
 * The JDK for programs that cannot run on the current one, since it has no security manager:
 * Alluxio 2.9.4's own client, shells and servers, and Hadoop before 3.4.3.
 * @module
 */
import { globSync } from "node:fs";
import { join } from "node:path";

const [DEBIANS = "/usr/lib/jvm/java-17"] = globSync("/usr/lib/jvm/java-17-*");

export const JDK_17 = process.env["ROCKPOOL_JDK_17"] ?? DEBIANS;
export const JAVA_17 = join(JDK_17, "bin/java");
/** Lets the current `javac` compile for it. */
export const FOR_JAVA_17 = ["--release", "17"];

// Serves a directory of the cluster as a site. docs/guide/edge.md runs it.
export { default } from "@rockpool/edge/worker";

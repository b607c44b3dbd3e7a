/**
 * Passes definitions with secrets to a daemon in its environment, since all accounts of a host can
 * read its command line. Pure.
 * @module
 */
import { parseDefinition, type Variables } from "./environment.ts";
import { holdsSecret } from "./keys.ts";

const VARIABLE = "_ROCKPOOL_SECRET_DEFINITIONS";

function isSecret(definition: string): boolean {
  const assignment = parseDefinition(definition, "-D");
  return assignment !== null && holdsSecret(assignment.name, assignment.value);
}

/** @returns the definitions for the command line, and the variable with the others */
export function splitSecrets(definitions: readonly string[]) {
  return {
    open: definitions.filter((definition) => !isSecret(definition)),
    variables: { [VARIABLE]: JSON.stringify(definitions.filter(isSecret)) },
  };
}

export function secretDefinitionsIn(variables: Variables): readonly string[] {
  return JSON.parse(variables[VARIABLE] ?? "[]") as string[]; // as `splitSecrets` has written it
}

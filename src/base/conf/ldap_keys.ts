/**
 * Properties of the LDAP directory that checks passwords.
 * @module
 */
import { keySpec, LOCATION, STRING, unsetKeySpec, type ValueType } from "./key_spec.ts";

const SERVER_URL = /^ldaps?:\/\/(\[[0-9a-f:.]+\]|[^\s:/?#[\]@]+)(:\d{1,5})?\/?$/i;

const SERVER_URLS: ValueType<readonly string[]> = {
  name: "LIST",
  expected:
    "servers separated by commas, such as ldaps://ldap1.example.com,ldaps://ldap2.example.com",
  parse: (text) => {
    const urls = text.split(",").map((part) => part.trim());
    return urls.every((url) => SERVER_URL.test(url)) ? urls : null;
  },
};

/** The name of an attribute goes into filters as it is. */
const ATTRIBUTE: ValueType<string> = {
  name: "STRING",
  expected: "the name of an attribute, such as uid or sAMAccountName",
  parse: (text) => (/^[A-Za-z][A-Za-z0-9-]*$/.test(text) ? text : null),
};

const FILTER: ValueType<string> = {
  name: "STRING",
  expected: "a filter in brackets, such as (memberOf=cn=data,ou=groups,dc=example,dc=com)",
  parse: (text) => (/^\(.+\)$/.test(text) ? text : null),
};

export const LdapKeys = {
  url: unsetKeySpec("rockpool.security.ldap.url", SERVER_URLS, {
    scope: "SERVER",
    doc: "Servers of the LDAP directory whose passwords are accepted besides tokens; the next one is asked when one does not answer; ldap:// changes to TLS before anything else is sent; unset: tokens only",
  }),
  caPath: unsetKeySpec("rockpool.security.ldap.ca.path", LOCATION, {
    scope: "SERVER",
    doc: "A PEM file with the CA of the directory's servers; unset: the CAs that Node trusts",
  }),
  bindDn: unsetKeySpec("rockpool.security.ldap.bind.dn", STRING, {
    scope: "SERVER",
    doc: "The account that looks for users and groups; unset: the directory is searched anonymously",
  }),
  bindPasswordPath: unsetKeySpec("rockpool.security.ldap.bind.password.path", LOCATION, {
    scope: "SERVER",
    doc: "The file with the password of the bind account; read again for each login",
  }),
  userBase: unsetKeySpec("rockpool.security.ldap.user.base", STRING, {
    scope: "SERVER",
    doc: "The entry below which the users are, such as ou=people,dc=example,dc=com",
  }),
  userAttribute: keySpec("rockpool.security.ldap.user.attribute", ATTRIBUTE, "uid", {
    scope: "SERVER",
    doc: "The attribute with the name by which users log in; sAMAccountName in Active Directory",
  }),
  userFilter: unsetKeySpec("rockpool.security.ldap.user.filter", FILTER, {
    scope: "SERVER",
    doc: "An LDAP filter that users must match to log in",
  }),
  groupBase: unsetKeySpec("rockpool.security.ldap.group.base", STRING, {
    scope: "SERVER",
    doc: "The entry below which the groups are; their members have them besides those of the operating system; unset: those only",
  }),
} as const;

/**
 * Names a mechanism that the system simulator must reach. The simulator replaces this module to
 * count the marks, and its default seeds fail if one of them has never run.
 * @module
 */

/** @param _name a string literal, by which the simulator finds the mark in the sources */
export function mark(_name: string): void {}

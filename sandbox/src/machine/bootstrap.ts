// The interface between the host and the bootstrap, which is the sandbox's own JavaScript inside
// the interpreter (../guest/bootstrap/). It lists the functions that each side offers the other,
// and two limits. ../guest/bootstrap/host.d.ts describes the host's functions.

/** Indices of the bootstrap's functions in the array that the script returns. */
export const BOOTSTRAP = {
  /**
   * (namespace) → [[data, names of handlers], the default export, handlers…], or [[an error
   * message]]
   */
  adopt: 0,
  /**
   * ([state, node's id, node's address]) → `this`; installs the state, and tells `comet` which node
   * it runs on
   */
  receive: 1,
  /**
   * ([local, first, second, pure, caller's index, is local withheld?, key]) → nothing; sets up
   * `local` and `comet` for one event
   */
  prepare: 2,
  /** (reply) → [local, reply, actions], and without a reply the data of `comet.answer`, if any */
  collect: 3,
  /** (items, their names) → [the part that is not a valid value, with its path], or [''] */
  examine: 4,
  /** (thrown) → [[name, message, stack, code]], all strings */
  describe: 5,
  /** () → [[stack]] of the code that was running */
  stackAtTrap: 6,
  /** () → the host calls that the handler made since the previous `requested()` */
  requested: 7,
  /**
   * ([{ id, ok, value } or { id, ok, code, message }…]) → nothing; settles the promises of host
   * calls
   */
  answer: 8,
  /** (state) → [state], ready to be serialised */
  wrap: 9,
  /**
   * (default export) → that object, which is `this` from now on; nothing if it is frozen or sealed
   */
  bind: 10,
  /** () → nothing; makes the functions named toLocale… refuse locales that they would ignore */
  guardFormats: 11,
  /** () → nothing; the same for localeCompare */
  guardComparison: 12,
  /**
   * (installer, rules) → nothing; defines the globals that the installer returns (web/globals.ts)
   */
  provide: 13,
  /** () → whether the code is a class that refuses to lose parts of instances (losses.ts) */
  isStrict: 14,
  /** Not a function: the prototypes of plain objects, arrays and callers. */
  prototypes: 15,
  /** () → whether the code is a compiled class */
  isClass: 16,
  /** () → whether the event has asked for its cache, or has dropped a part of it */
  hasUsedCache: 17,
  /**
   * () → whether the cache holds anything; forgets the event, so that the next one can run on the
   * same heap
   */
  endEvent: 18,
  /** (namespace) → nothing; lets the script of `crdt` prepare the default export */
  loaded: 19,
  /** () → whether the event is a watched call, and has learnt nothing about its caller */
  ignoresCaller: 20
} as const

/** Actions and calls that one event may ask for. */
export const MAX_ACTIONS = 64

/** Log lines, error messages and stacks are truncated to this many characters. */
export const MAX_TEXT = 2048

/** Ids of the functions that the host offers the bootstrap. interpreter.ts dispatches them. */
export const HOST = {
  remaining: 1,
  announce: 2,
  hash: 3,
  verify: 4,
  time: 5,
  coordinates: 6,
  withholdLocal: 7,
  web: 8,
  rows: 9,
  note: 10,
  copy: 11,
  exempt: 12,
  collate: 13
} as const

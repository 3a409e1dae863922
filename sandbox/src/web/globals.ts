// Chooses the web globals that an object's code gets: `console`, `URL`, `TextEncoder` and others. Each group is a script in ../guest, and is
// installed only for code that mentions one of its names, so other objects pay nothing. They are ordinary writable globals, which code may
// replace or shadow.
//
// A script is a function that returns its globals. It gets an object with the bootstrap's services:
//
//   host(operation, ...operands)   runs one of the host's implementations (operations.ts)
//   log(line)                      adds a line to the event's log
//   random(caller, length)         unguessable bytes
//   failure(name, message)         an error with the name of a DOMException
//   collate(key, a, b)             compares two strings quickly, or returns undefined
//   needLocales(isReading)         throws where Intl is forbidden
//   isPure()                       whether the event is a merge or a validation
//   isLoading()                    whether the module's top level runs
//
// Unlike the bootstrap, these scripts have no more rights than the object's own code, and need not guard against replaced built-ins.
import { guestScript } from '../guest/scripts.ts'

const GROUPS = [
  [/\bconsole\b/, 'console'],
  [/\b(?:atob|btoa)\b/, 'base64'],
  [/\bText(?:En|De)coder\b/, 'encoding'],
  [/\bURL(?:SearchParams)?\b/, 'url'],
  [/\bstructuredClone\b/, 'clone'],
  // Code that tests for `crypto` in order to use `crypto.subtle` must go on finding none.
  [/\b(?:getRandomValues|randomUUID)\b/, 'random']
] as const

/**
 * These groups would change what stored code means, so a bundle asks for them by name, in a comment that the bundler writes
 * (packages/model/src/bundle.ts). Later ones may use earlier ones.
 */
const ON_REQUEST = [
  ...['intl', 'random', 'subtle', 'scope', 'events', 'encoding', 'url'],
  ...['streams', 'blob', 'http', 'fetch', 'execution', 'journal', 'run']
]
const REQUEST = /^\/\/ halley globals: (.*)$/m

/** The scripts that install the globals which the code mentions or asks for. */
export function installersFor(code: string): string[] {
  const mentioned = GROUPS.filter(([names]) => names.test(code)).map(([, script]) => script)
  const requested = REQUEST.exec(code)?.[1]?.split(' ') ?? []
  return [...new Set([...mentioned, ...ON_REQUEST.filter((script) => requested.includes(script))])].map(
    guestScript
  )
}

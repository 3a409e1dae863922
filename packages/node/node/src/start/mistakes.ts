// Refuses mistakes in the options of createNode that no type checker has caught: unknown names, and
// values of the wrong type. If `secret` were ignored, or the text "false" taken for true, the node
// would run unprotected.

import { type OptionNames, warnOnce } from '@halley/basics/spelling'
import { wallMs } from '@halley/clock'
import { invalidRequest, refuseUnknown } from '@halley/local-client'
import { NODE_OPTIONS } from '@halley/model'
import type { DeclaredOptions } from './declared-options.ts'
import { type CreateNodeOptions, idsIn, isClosed } from './options.ts'

const warn = warnOnce((line) => console.warn(line))

/** The options that have no command-line flag, and so are not in the table NODE_OPTIONS. */
const WITHOUT_FLAG: OptionNames<Omit<CreateNodeOptions, keyof DeclaredOptions>> = {
  data: true,
  privateKey: true,
  transports: true,
  services: true,
  contentRouting: true,
  mainline: true,
  secrets: true,
  limits: true,
  webhooks: true,
  log: true,
  onObjectLog: true,
  development: true,
  tuning: true
}

const KNOWN = { ...NODE_OPTIONS, ...WITHOUT_FLAG }

const SWITCHES = [
  ...Object.entries(NODE_OPTIONS).flatMap(([name, { type }]) => (type === 'switch' ? name : [])),
  'contentRouting',
  'development'
]

/**
 * The numbers that nothing else checks at the start. NaN would lift such a limit, because every
 * comparison with it is false.
 */
const NUMBERS = ['relay', 'relayBytes', 'workers']

const TRUSTS_EVERYBODY =
  'the * in --allow-export (allowExport) lets any stranger who reaches this node read and replace all its objects, whatever their handlers say, and speak for any Raft group. List only your own nodes there; indexes and unique keys need only --allow-query (allowQuery)'

/** @throws HalleyError REQUEST_INVALID */
export function checkOptions(options: CreateNodeOptions): void {
  refuseUnknown('createNode', options, KNOWN)
  const check = (name: string, type: string, isValid: (value: unknown) => boolean): void => {
    const value: unknown = Reflect.get(options, name)
    if (value !== undefined && !isValid(value))
      throw invalidRequest(`the option "${name}" of createNode takes ${type}`)
  }
  for (const name of SWITCHES) check(name, 'true or false', (value) => typeof value === 'boolean')
  for (const name of NUMBERS)
    check(name, 'a number from 0', (value) => typeof value === 'number' && value >= 0)
  // A misspelt `bootstrap` must not lead a private program into the public DHT.
  const namesNodes = (value: unknown): boolean =>
    Object.keys(Object(value)).join() === 'bootstrap' && Object(value).bootstrap != null
  check(
    'mainline',
    "true, false or { bootstrap: ['HOST:PORT'] }",
    (value) => typeof value === 'boolean' || namesNodes(value)
  )
  if (idsIn(options.allowExport).includes('*') && !isClosed(options)) {
    if (options.log === undefined) warn([TRUSTS_EVERYBODY])
    else
      options.log({
        at: wallMs(),
        level: 'warn',
        event: 'option-mistaken',
        message: TRUSTS_EVERYBODY
      })
  }
}

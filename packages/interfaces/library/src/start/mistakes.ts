// Finds mistakes in the options of createNode that no type checker has caught: unknown names, values of the wrong type, and trust in everybody.
// They are warnings, because earlier releases of Halley started in spite of them.

import { wallMs } from '@halley/clock'
import { NODE_OPTIONS, type OptionTable } from '@halley/model'
import { type OptionNames, optionWarnings, type Protection, warnOnce } from '@halley/model/spelling'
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

/** The numbers that nothing else checks at the start. NaN would lift such a limit, because every comparison with it is false. */
const NUMBERS = ['relay', 'relayBytes', 'workers']

/** Names that a program may mistake for an option that protects the node. If one is given, the warning names the `danger`. */
const SECRETS: Protection = {
  names: [
    ...['secret', 'secrets', 'secretFile', 'secretPath', 'secretKey', 'clusterSecret', 'sharedSecret'],
    ...['networkSecret', 'clusterKey', 'networkKey', 'sharedKey', 'swarmKey', 'psk', 'preSharedKey'],
    ...['password', 'passphrase', 'allow', 'allowPeers', 'allowedPeers', 'allowlist', 'whitelist'],
    ...['denylist', 'blocklist', 'connectionGater', 'connectionProtector']
  ],
  danger: 'the node admits every other node; give "secrets" a list of the secrets themselves, not of files'
}

const HTTP: Protection = {
  names: [
    ...['token', 'tokens', 'tokensFile', 'accessToken', 'authToken', 'auth'],
    ...['tls', 'ssl', 'tlsCert', 'tlsKey']
  ],
  danger:
    'the node admits every other node; "secrets" keeps them out. Tokens and TLS protect HTTP, which only "halley start" serves'
}

const REVOKED: Protection = {
  names: ['revoke', 'revokedKeys', 'revokedOperatorKeys'],
  danger: 'the node accepts the signatures of these keys; list them in "revokedKeys"'
}

const TRUSTS_EVERYBODY =
  'the * in --allow-export (allowExport) lets any stranger who reaches this node read and replace all its objects, whatever their handlers say, and speak for any Raft group. List only your own nodes there; indexes and unique keys need only --allow-query (allowQuery)'

/** Returns the options with values of the wrong type converted. Each mistake goes to the option `log`, or without it to the console. */
export function withoutMistakes(given: CreateNodeOptions): CreateNodeOptions {
  const warnings = optionWarnings('createNode', given, KNOWN, missingProtections(given))
  const options = { ...given }
  const correct = (name: string, type: string, read: (value: unknown) => boolean | number | undefined) => {
    const value: unknown = Reflect.get(options, name)
    if (value === undefined || value === null || read(value) === value) return
    Reflect.set(options, name, read(value))
    warnings.push(
      `the option "${name}" of createNode takes ${type}; it was read as ${read(value) ?? 'not set'}`
    )
  }
  for (const name of SWITCHES) {
    // Without a ring, an option of rings is refused if it is `true`. Earlier releases of Halley ignored every other value, so those are read as false.
    const isMoot = (NODE_OPTIONS as OptionTable)[name]?.ringOnly && given.placement !== 'ring'
    correct(name, 'true or false', isMoot ? (value) => value === true : switchOf)
  }
  for (const name of NUMBERS) correct(name, 'a number from 0', numberOf)
  if (idsIn(options.allowExport).includes('*') && !isClosed(options)) warnings.push(TRUSTS_EVERYBODY)
  const { log } = given
  if (typeof log !== 'function') warn(warnings)
  else for (const message of warnings) log({ at: wallMs(), level: 'warn', event: 'option-mistaken', message })
  return options
}

function missingProtections({ secrets, operatorKeys, revokedKeys }: CreateNodeOptions): Protection[] {
  return [
    ...([secrets ?? []].flat().length === 0 ? [SECRETS, HTTP] : []),
    ...(operatorKeys !== undefined && revokedKeys === undefined ? [REVOKED] : [])
  ]
}

/** The text "false", as an environment variable gives it, must not turn on `secretOptional`. */
function switchOf(value: unknown): boolean {
  return typeof value === 'string' ? /^\s*(true|yes|on|1)\s*$/i.test(value) : Boolean(value)
}

function numberOf(value: unknown): number | undefined {
  if (value === false || value === 'off') return 0
  const number = typeof value === 'string' ? Number(value.trim() || Number.NaN) : value
  return typeof number === 'number' && number >= 0 ? number : undefined
}

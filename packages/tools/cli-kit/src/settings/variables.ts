// Finds environment variables that begin with HALLEY_ and resemble a flag, but that nothing reads.
// With HALLEY_SECRET for HALLEY_SECRET_FILE, a node would run unprotected. Other names are left
// alone, because scripts and webhooks may have variables of their own.
import { isNearMiss } from '@halley/basics/spelling'
import type { Command, Option } from 'commander'

/** Environment variables, besides those that replace a flag. */
export const ENVIRONMENT = {
  HALLEY_COMMIT: 'commit of this build, for the metric halley_build_info',
  HALLEY_DEBUG: 'if set, errors include a stack trace',
  NO_COLOR: 'if set, the output has no colours',
  NODE_COMPILE_CACHE: 'folder for compiled code, which makes commands start faster'
}

/**
 * The variables that replace a flag of any command, because a shell that starts a node often asks
 * it too. A command may be the only one that is loaded, so it cannot ask the others.
 */
const FLAG_VARIABLES = [
  'HALLEY_CLIENT_CONFIG',
  'HALLEY_CONFIG',
  'HALLEY_HTTP',
  'HALLEY_NODE',
  'HALLEY_OWNER_KEY',
  'HALLEY_SAVES',
  'HALLEY_SECRET_FILE',
  'HALLEY_TOKEN',
  'HALLEY_TOKENS',
  'HALLEY_WEBHOOKS'
]

const PREFIX = /^halley_/i

/**
 * For the flags that protect a node: other names that an operator may guess for their variables.
 */
const GUESSES: Readonly<Record<string, readonly string[]>> = {
  'secret-file': [
    'secret',
    'secrets',
    'secret-key',
    'secret-path',
    'cluster-secret',
    'shared-secret'
  ],
  tokens: ['tokens-file', 'tokens-path', 'http-tokens'],
  'tls-cert': ['tls', 'tls-cert-file', 'tls-certificate', 'tls-key', 'tls-key-file'],
  revoke: ['revoked-keys'],
  config: ['config-file', 'config-path', 'settings']
}

/**
 * For a command that asks a node. With a misspelt HALLEY_NODE, it would act on the node of this
 * machine.
 */
export function clientVariableFaults(command: Command, env: NodeJS.ProcessEnv): string[] {
  const flags = command.options.filter(({ envVar }) => envVar !== undefined)
  return flags.some(({ envVar }) => envVar === 'HALLEY_NODE')
    ? variableFaults(command, env, flags)
    : []
}

/**
 * Names each unknown variable that resembles one of the flags. No value is quoted: it may be a
 * secret.
 */
export function variableFaults(
  command: Command,
  env: NodeJS.ProcessEnv,
  flags = command.options
): string[] {
  const known = [...FLAG_VARIABLES, ...Object.keys(ENVIRONMENT)]
  return Object.keys(env).flatMap((name) => {
    // Windows ignores the case of a variable's name.
    const isKnown = known.includes(process.platform === 'win32' ? name.toUpperCase() : name)
    if (!PREFIX.test(name) || env[name] === '' || isKnown) return []
    const flag = flags.find((one) => namesOf(one).some((other) => isNearMiss(bare(name), other)))
    if (flag === undefined) return []
    // A script may pass a variable of its own to the flag, as in --data "$HALLEY_DATA".
    const isMisspelt = flag.envVar !== undefined && isNearMiss(bare(name), bare(flag.envVar))
    const isSet = (command.getOptionValueSource(flag.attributeName()) ?? 'default') !== 'default'
    const ways = flag.envVar === undefined ? flag.flags : `${flag.envVar} or ${flag.flags}`
    return isMisspelt || !isSet ? `there is no variable ${name}; unset it, and use ${ways}` : []
  })
}

function namesOf(flag: Option): string[] {
  return [flag.name(), bare(flag.envVar ?? flag.name()), ...(GUESSES[flag.name()] ?? [])]
}

function bare(name: string): string {
  return name.replace(PREFIX, '')
}

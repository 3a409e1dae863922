// Finds environment variables that begin with HALLEY_ and resemble a flag, but that nothing reads.
// For example, if an operator set HALLEY_SECRET instead of HALLEY_SECRET_FILE, the node would run
// without a secret. Other names are left alone, because scripts and webhooks may have variables of
// their own.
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
 * The variables that replace a flag, of all commands together. Each command accepts them all,
 * because the shell that starts a node often sends it requests too. They are listed by hand,
 * because the other commands may not be loaded.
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
 * `variableFaults` for a command that asks a node, and empty for other commands. With a misspelt
 * HALLEY_NODE, the command would act on the default node, which is on this machine.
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
    // If the flag is set, the variable may be a script's own, as in --data "$HALLEY_DATA". It is
    // then reported only if it looks like a misspelling of the flag's real variable.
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

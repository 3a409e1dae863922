// Warns of environment variables that begin with HALLEY_, but that nothing reads, such as misspelt ones. The known ones come from the flags.
//
// One that resembles a flag gets a warning. The rest are left alone, because scripts and webhooks may have variables of their own.
import { isNearMiss } from '@halley/model/spelling'
import type { Command, Option } from 'commander'

/** Environment variables, besides those that replace a flag. */
export const ENVIRONMENT = {
  HALLEY_COMMIT: 'commit of this build, for the metric halley_build_info',
  HALLEY_DEBUG: 'if set, errors include a stack trace',
  NO_COLOR: 'if set, the output has no colours',
  NODE_COMPILE_CACHE: 'folder for compiled code, which makes commands start faster'
}

const PREFIX = /^halley_/i

/** The flags that protect a node, each with other names that an operator may guess for its variable. `config` counts, as its file may set all the others. */
const PROTECTIONS: Readonly<Record<string, readonly string[]>> = {
  'secret-file': ['secret', 'secrets', 'secret-key', 'secret-path', 'cluster-secret', 'shared-secret'],
  tokens: ['tokens-file', 'tokens-path', 'http-tokens'],
  'tls-cert': ['tls', 'tls-cert-file', 'tls-certificate', 'tls-key', 'tls-key-file'],
  'http-admin': [],
  revoke: ['revoked-keys'],
  config: ['config-file', 'config-path', 'settings']
}

/** The warnings for a node. None quotes a value, which may be a secret. */
export function variableWarnings(command: Command, env: NodeJS.ProcessEnv): string[] {
  const warnings = mistakesIn(command, env, command.options)
  if (env.HALLEY_TOKEN && command.getOptionValue('tokens') === undefined)
    warnings.push(
      'HALLEY_TOKEN is for commands that ask a node; this node requires no token without HALLEY_TOKENS or --tokens <file>'
    )
  return warnings
}

/** The warnings for a command that asks a node. With a misspelt HALLEY_NODE, it would act on the node of this machine. */
export function clientVariableWarnings(command: Command, env: NodeJS.ProcessEnv): string[] {
  const flags = command.options.filter(({ envVar }) => envVar !== undefined)
  return flags.some(({ envVar }) => envVar === 'HALLEY_NODE') ? mistakesIn(command, env, flags) : []
}

/** A warning for each unknown variable that resembles one of these flags. */
function mistakesIn(command: Command, env: NodeJS.ProcessEnv, flags: readonly Option[]): string[] {
  const known = knownVariables(command)
  return Object.keys(env).flatMap((name) => {
    // Windows ignores the case of a variable's name.
    const isKnown = known.includes(process.platform === 'win32' ? name.toUpperCase() : name)
    if (!PREFIX.test(name) || env[name] === '' || isKnown) return []
    const flag = flags.find((one) => namesOf(one).some((other) => isNearMiss(bare(name), other)))
    if (flag === undefined) return []
    // A script may pass a variable of its own to the flag, as in --data "$HALLEY_DATA".
    const isMisspelt = flag.envVar !== undefined && isNearMiss(bare(name), bare(flag.envVar))
    const isSet = (command.getOptionValueSource(flag.attributeName()) ?? 'default') !== 'default'
    return isMisspelt || !isSet ? warningOf(name, flag) : []
  })
}

function warningOf(name: string, flag: Option): string {
  const effect = Object.hasOwn(PROTECTIONS, flag.name())
    ? 'so it gives the node no protection'
    : 'and it is ignored'
  const ways = flag.envVar === undefined ? flag.flags : `${flag.envVar} or ${flag.flags}`
  return `there is no variable ${name}, ${effect}; use ${ways}`
}

function namesOf(flag: Option): string[] {
  return [flag.name(), bare(flag.envVar ?? flag.name()), ...(PROTECTIONS[flag.name()] ?? [])]
}

/** The variables of all commands, because a shell that starts a node often asks it too. */
function knownVariables(command: Command): string[] {
  const within = ({ options, commands }: Command): string[] => [
    ...options.flatMap(({ envVar }) => envVar ?? []),
    ...commands.flatMap(within)
  ]
  return command.parent ? knownVariables(command.parent) : [...within(command), ...Object.keys(ENVIRONMENT)]
}

function bare(name: string): string {
  return name.replace(PREFIX, '')
}

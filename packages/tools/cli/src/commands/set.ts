// halley set KEY VALUE: stores a value, replacing whatever the key held before.

import {
  askObject,
  type Command,
  type Condition,
  checkContext,
  conditionQuery,
  durationArgument,
  exactJson,
  keyArgument,
  type ObjectOptions,
  type QuorumArguments,
  type Terminal,
  tokenArgument,
  typedValue,
  withQuery
} from '@halley/cli-kit'
import { ModelError, toJson, type Value } from '@halley/model'
import { Option } from 'commander'
import { showWritten } from './put.ts'

interface SetCommand extends ObjectOptions, QuorumArguments, Condition {
  readonly text?: boolean
  readonly jsonValue?: boolean
  readonly ttl?: string
  readonly update?: boolean
}

export function addSet(program: Command, terminal: Terminal): void {
  const command = program
    .command('set')
    .description('Set a value, whatever value was there before. An object with code decides by its onUpdate.')
    .argument('<key>', 'name of the value', keyArgument)
    .argument('<value>', 'JSON, or else text')
    .option('--text', 'store the value as text, even if it is JSON, such as 42')
    .addOption(new Option('--json-value', 'refuse a value that is not JSON').conflicts('text'))
    .option(
      '--ttl <duration>',
      'lifetime, such as 90s, 15m, 8h, 30d; or keep, for the one that the value has',
      (text) => (/^keep$/i.test(text) ? 'keep' : durationArgument(text))
    )
    .option('--update', 'set only what exists')
    .option(
      '--if-absent',
      'set only what does not exist; with --ordered, only one of several clients succeeds'
    )
    .addOption(
      new Option('--if-match <token>', 'set only if nothing has changed since this context')
        .argParser(tokenArgument)
        .conflicts('ifAbsent')
    )
    .withQuorum()
    .withOrdered()
    .withSignIn()
    .withNode()
    .examples(
      'halley set colour blue',
      `halley set config '{"colour": "blue"}' --ttl 8h`,
      'halley set lock mine --if-absent --ttl 60s --ordered'
    )
    .action(async (key: string, typed: string, options: SetCommand) => {
      const { n, r, w, ttl, update, ifMatch } = options
      checkContext(command, key, ifMatch, '--if-match')
      const value = toJson(readValue(command, typed, options))
      const path = withQuery('', { set: true, ...conditionQuery(options) })
      const body = { value, n, r, w, ttl }
      const reply = await askObject(options, key, { method: 'PUT', path, body, update })
      if (options.json) return terminal.out(JSON.stringify({ ...reply.body, context: reply.context }))
      const isPlain = reply.body.code === undefined
      const title = isPlain ? `${key} is ${JSON.stringify(value)}` : undefined
      terminal.out(showWritten(key, reply, { title }))
    })
}

function readValue(command: Command, typed: string, { text, jsonValue }: SetCommand): Value {
  if (text) return typed
  try {
    return jsonValue ? exactJson(typed, 'it') : (typedValue(typed) ?? '')
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    if (!error.message.includes('is not JSON'))
      return command.error(`error: argument 'value': ${error.message}`)
    // Windows removes the double quotes from JSON, so this is rarely a text that somebody wants to store.
    const advice = 'write each double quote as \\" if the shell removes them, or store it as text with --text'
    return command.error(`error: argument 'value': ${error.message}; ${advice}`)
  }
}

// halley try FILE: runs a method of a class or a handler of an object in this process, without a
// network. With --watch it runs again each time the file is saved.
import { basename } from 'node:path'
import { defined } from '@halley/basics'
import {
  aligned,
  CliError,
  type Command,
  explain,
  jsonArgument,
  keyArgument,
  methodArguments,
  methodRows,
  type OptionValue,
  printableLine,
  readCode,
  readLimits,
  showKind,
  type Terminal
} from '@halley/cli-kit'
import {
  classNameOf,
  isPlainObject,
  LIMIT_OPTIONS,
  limitsByAuthor,
  toJson,
  type Value
} from '@halley/model'
import {
  classFailure,
  failure,
  methodFailure,
  newInstance,
  savedCode,
  show,
  showValue,
  withSandbox
} from '@halley/project'
import type { PlainObject, Sandbox } from '@halley/sandbox'
import {
  EVENTS,
  runEvent,
  sharesOf,
  type Trial,
  timerWarnings,
  trialJson,
  trialLimits,
  warningsAbout
} from '@halley/testing/trial'
import { InvalidArgumentError, Option } from 'commander'

interface TryCommand extends Omit<Trial, 'payload' | 'incoming' | 'previous'> {
  readonly payload?: OptionValue
  readonly incoming?: OptionValue
  readonly previous?: OptionValue
  readonly from?: string
  readonly watch?: boolean
  readonly json?: boolean
  /** The method and its arguments. */
  readonly call?: readonly [string, ...Value[]]
  /** Whether no method, event or payload was named. */
  readonly isBare: boolean
}

export function addTry(program: Command, terminal: Terminal): void {
  const command = program
    .command('try')
    .description('Run a method or handler without starting a node, and show the result.')
    .argument(
      '<file>',
      'JavaScript or TypeScript module whose default export is the class or the object'
    )
    .argument(
      '[method]',
      'for a class: the method to call on a new instance; without one, the methods are listed'
    )
    .argument(
      '[arguments...]',
      'arguments of the method; each is parsed as JSON if possible, and is otherwise a string'
    )
    .addOption(new Option('--event <name>', 'event to simulate').choices(EVENTS).default('get'))
    .option('--state <json>', 'properties that override the initial state', objectArgument)
    .option(
      '--local <json>',
      'state of the replica, which handlers read as `local` (default: {})',
      objectArgument
    )
    .option(
      '--rows <json>',
      'rows of an ordered object, such as {"card/1": "buy milk"} (default: none)',
      objectArgument
    )
    .option(
      '--payload <json>',
      'argument for the handler: caller.payload, or the timer, message or answer',
      jsonArgument
    )
    .option(
      '--incoming <json>',
      'for the update event: the value that the client puts (default: the payload)',
      jsonArgument
    )
    .option(
      '--previous <json>',
      'for the upgrade event: the state that the previous code left (default: {})',
      jsonArgument
    )
    .option(
      '--siblings <json>',
      'for the merge event: a JSON array of the versions’ states, oldest first; each overrides the initial state, like --state',
      siblingsArgument
    )
    .option(
      '--from <key>',
      'with a method: run it as a message from this instance, such as account/ann',
      keyArgument
    )
    .option('--signed', 'let the object call other objects, as if an operator had signed its code')
    .option(
      '--deployed',
      'run a single object with the higher limits of deployed code; classes always have them'
    )
    .option('--watch', 'run the handler again each time the file is saved, until interrupted')
    .withUser()
    .withOrdered(
      'run the code as an ordered object, and report anything that ordered objects do not support'
    )
    .withFlags(LIMIT_OPTIONS)
    .withJson()
    .examples(
      'halley try seats.ts book 12 --user ann',
      `halley try seats.ts free --state '{"taken": {"12": "ann"}}'`,
      'halley try examples/greeting/greeting.aso.js',
      `halley try counter.aso.ts --event merge --siblings '[{"n": 1}, {"n": 2}]'`,
      'halley try counter.aso.ts --watch'
    )
    .action(
      async (file: string, method: string | undefined, typed: string[], options: TryCommand) => {
        if (options.event === 'merge' && options.siblings === undefined)
          command.error(
            'error: nothing to merge: give --siblings, such as \'[{"n": 1}, {"n": 2}]\''
          )
        if (method !== undefined)
          command.refuseFlags(['event', 'payload'], 'cannot be used with a method')
        else command.refuseFlags(['from'], 'needs a method')
        const isBare =
          (method ?? options.payload) === undefined &&
          command.getOptionValueSource('event') === 'default'
        const call =
          method === undefined
            ? {}
            : { call: [method, ...methodArguments(command, typed)] as const }
        await tryFile(file, { ...options, ...call, isBare }, terminal)
      }
    )
}

function objectArgument(text: string): Value {
  const { value } = jsonArgument(text)
  if (isState(value)) return value
  throw new InvalidArgumentError('It has to be a JSON object, such as {"value": 1}.')
}

function siblingsArgument(text: string): readonly PlainObject[] {
  const { value } = jsonArgument(text)
  if (Array.isArray(value) && value.every(isState)) return value
  throw new InvalidArgumentError(
    'Siblings are a JSON array of states, such as [{"n": 1}, {"n": 2}].'
  )
}

function isState(value: Value): value is PlainObject {
  return isPlainObject(value)
}

async function tryFile(file: string, options: TryCommand, terminal: Terminal): Promise<void> {
  const versions = options.watch === true ? savedCode(file) : [await readCode(file)]
  await withSandbox(async (sandbox) => {
    for await (const version of versions) {
      try {
        if (version instanceof CliError) throw version
        terminal.out(await report(sandbox, version, file, options))
      } catch (error) {
        if (error instanceof CliError && options.json !== true)
          for (const line of (error.details.logs ?? []) as string[])
            terminal.err(`log ${printableLine(line)}`)
        // With --watch, the user can correct the file and save it again.
        if (options.watch !== true) throw error
        terminal.err(explain(error, options.json === true))
      }
    }
  })
}

/**
 * What the sandbox gets for a method: the payload `[method, ...args]` of a call, or with --from the
 * argument of onMessage.
 */
function payloadOf(
  [method, ...args]: readonly [string, ...Value[]],
  from: string | undefined
): Value {
  return from === undefined
    ? [method, ...args]
    : { from, class: from.replace(/\/.*/su, ''), method, args }
}

/**
 * Runs the method or the event once, and returns the text to print.
 * @throws CliError with the sandbox's code, for an event that failed
 */
async function report(
  sandbox: Sandbox,
  code: string,
  file: string,
  options: TryCommand
): Promise<string> {
  const { call, from, isBare, payload: given, incoming, previous, ...rest } = options
  const payload = given ?? (call && { value: payloadOf(call, from) })
  const isClass = classNameOf(code) !== undefined
  const deployed = options.deployed === true || isClass
  const values = defined({
    payload: payload?.value,
    incoming: incoming?.value,
    previous: previous?.value
  })
  let trial: Trial = {
    ...rest,
    deployed,
    ...(from !== undefined && { event: 'message' }),
    ...values
  }
  const limits = limitsByAuthor(readLimits(options))[deployed ? 'deployedLimits' : 'limits']
  if (isClass) {
    const { state, rows, ordered, methods } = await newInstance(sandbox, code, file, trial, limits)
    if (isBare && options.json) return JSON.stringify({ ordered, methods, state: toJson(state) })
    if (isBare)
      return `a new instance of ${file}\n${aligned([['kind', showKind({ ordered })], ['state', showValue(state)], ...methodRows(methods)])}`
    trial = { ...trial, state, rows, ordered }
  } else if (call !== undefined) {
    const message = `${file} exports no class, so it has no methods; --event names a handler`
    throw new CliError('METHOD_UNKNOWN', message, { file })
  }
  const { outcome, calls, rows } = await runEvent(sandbox, code, basename(file), trial, limits)
  if (!outcome.ok) {
    if (call !== undefined) throw methodFailure(file, outcome, call[0])
    throw isClass ? classFailure(file, outcome) : failure(file, outcome)
  }
  const warnings = [
    ...(await warningsAbout(code, outcome, trial.ordered)),
    ...timerWarnings(outcome)
  ]
  const shares = sharesOf(outcome, code, limits, deployed)
  const { DEFAULT_LIMITS } = await import('@halley/sandbox/internal')
  const all = { ...DEFAULT_LIMITS, ...trialLimits(code, limits, deployed) }
  if (options.json)
    return JSON.stringify({
      ...trialJson(outcome, calls, all),
      rows: rows && toJson(rows),
      shares,
      warnings
    })
  const result = { outcome, calls, rows, shares, warnings, wallClockMs: all.wallClockMs }
  return show(file, trial.event, result, call?.[0])
}

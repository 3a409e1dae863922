// What a handler costs without a network: in Halley's sandbox, and in plain QuickJS with a new
// context for each call.
//
// A new context also isolates objects from each other, and bounds memory and stack, but not the
// time that built-ins take. The sandbox counts every instruction and bounds built-ins, too.
import { createSandbox, type Sandbox } from '@halley/sandbox'
import { getQuickJS, type QuickJSWASMModule } from 'quickjs-emscripten'
import { type Spread, table, withSpread } from '../figures.ts'
import { inTurns } from '../requests.ts'
import { HANDLERS } from './peers.ts'

const CODE = { ...HANDLERS, 'endless loop': 'export default { onGet () { for (;;); } }' } as const
type Handler = keyof typeof CODE

const FULL = { rounds: 5, ms: 1_000 }
const SHORT = { rounds: 1, ms: 150 }
const IN_FLIGHT = 100
const PLAIN = 'plain QuickJS'

export interface HandlersRow {
  readonly engine: string
  readonly handler: Handler
  /** Per call. */
  readonly microseconds: number
  readonly plusMinus?: number | undefined
  readonly wide?: Spread['wide']
}

interface Engine {
  readonly name: string
  readonly handlers: readonly Handler[]
  /** Calls a handler `IN_FLIGHT` times. */
  run(handler: Handler): unknown
}

export async function bench(_input?: string, isShort = false): Promise<HandlersRow[]> {
  const quickjs = await getQuickJS()
  await using opened = new AsyncDisposableStack()
  const open = async (workers: number) =>
    opened.adopt(await createSandbox({ workers }), (one) => one.close())
  const engines: readonly Engine[] = [
    {
      name: PLAIN,
      handlers: ['null handler', 'greeting'],
      run: (handler) => runPlain(quickjs, handler)
    },
    sandboxed("sandbox, in the caller's thread", await open(0), 1),
    sandboxed(`sandbox, in a worker, ${IN_FLIGHT} in flight`, await open(1), IN_FLIGHT)
  ]
  const rows = engines.flatMap((engine) => engine.handlers.map((handler) => ({ engine, handler })))
  const plan = isShort ? SHORT : FULL
  const medians = await inTurns(plan, Object.fromEntries(rows.entries()), ({ engine, handler }) =>
    microsecondsEach(engine, handler, plan.ms)
  )
  return rows.map(({ engine, handler }, at) => ({
    engine: engine.name,
    handler,
    microseconds: medians[at]!,
    plusMinus: medians.plusMinus?.[at],
    wide: medians.wide?.[at]
  }))
}

async function microsecondsEach(engine: Engine, handler: Handler, ms: number): Promise<number> {
  const begun = performance.now()
  let calls = 0
  for (; performance.now() - begun < ms; calls += IN_FLIGHT) await engine.run(handler)
  return (1_000 * (performance.now() - begun)) / calls
}

const STATE = { value: 'Hello world!' }
const CALLER = { id: 'a peer' }

function sandboxed(name: string, sandbox: Sandbox, inFlight: number): Engine {
  const event = { type: 'get', caller: CALLER, time: 1_767_323_045_000, seed: 'seed' } as const
  const invokeInTurn = async (handler: Handler): Promise<void> => {
    for (let at = 0; at < IN_FLIGHT / inFlight; at++) {
      const outcome = await sandbox.invoke({
        code: CODE[handler],
        event,
        state: STATE,
        local: { gets: 1 }
      })
      const code = outcome.ok ? undefined : outcome.error.code
      if (code !== (handler === 'endless loop' ? 'INSTRUCTIONS_EXCEEDED' : undefined))
        throw new Error(`the ${handler} ended with ${code}`)
    }
  }
  const run = (handler: Handler) =>
    Promise.all(Array.from({ length: inFlight }, () => invokeInTurn(handler)))
  return { name, handlers: ['null handler', 'greeting', 'endless loop'], run }
}

/** State and reply pass as JSON, as users of the library pass them. */
function runPlain(quickjs: QuickJSWASMModule, handler: Handler): void {
  const source = `
    const object = ${CODE[handler].replace('export default', '')}
    var local = {}
    globalThis.answer = (text) => {
      const [state, held, caller] = JSON.parse(text)
      local = held
      return JSON.stringify([Object.assign(object, state).onGet(caller), local])
    }`
  for (let at = 0; at < IN_FLIGHT; at++) {
    const runtime = quickjs.newRuntime()
    runtime.setMemoryLimit(1_000_000)
    runtime.setMaxStackSize(262_144)
    const context = runtime.newContext()
    context.unwrapResult(context.evalCode(source)).dispose()
    const text = context.newString(JSON.stringify([STATE, { gets: 1 }, CALLER]))
    const answer = context.getProp(context.global, 'answer')
    const result = context.unwrapResult(context.callFunction(answer, context.undefined, text))
    JSON.parse(context.getString(result))
    for (const handle of [text, answer, result, context, runtime]) handle.dispose()
  }
}

export function show(rows: readonly HandlersRow[]): string {
  const engines = [...new Set(rows.map(({ engine }) => engine))]
  const handlers = [...new Set(rows.map(({ handler }) => handler))]
  const cell = (engine: string, handler: Handler) => {
    const found = rows.find((row) => row.engine === engine && row.handler === handler)
    return withSpread(found?.microseconds, found?.plusMinus, found?.wide)
  }
  return [
    'The table shows the microseconds of one call in the sandbox, without a network. Plain QuickJS has a new context for each call, which isolates objects as well but bounds less. The greeting counts its gets; an endless loop is stopped after 100,000 instructions. `npx halley try FILE` measures your own.',
    table(
      ['', ...engines],
      handlers.map((handler) => [handler, ...engines.map((engine) => cell(engine, handler))])
    )
  ].join('\n\n')
}

// Generates random workflows, and the signals and cancellations that their runs receive. A program
// is a tree of statements. `sourceOf` prints it as code for Halley, and reference.ts interprets it.
import type { Prng } from '@halley/basics'

/**
 * Inputs come at ticks, and timers are due between them, so that no result depends on the latency
 * of a step.
 */
export const TICK_MS = 20_000
export const TICKS = 12

/** How long after a tick the destination answers the requests that were in flight at it. */
export const ANSWER_MS = { prompt: 2_000, slow: 8_000 }

const SIGNALS = ['a', 'b', 'c']

export type Statement =
  | { readonly kind: 'call'; readonly label: string }
  | { readonly kind: 'request'; readonly label: string; readonly speed: keyof typeof ANSWER_MS }
  | { readonly kind: 'sleep' | 'timer'; readonly ms: number }
  | Race
  | { readonly kind: 'all'; readonly branches: readonly Block[] }
  | { readonly kind: keyof typeof CLEANUPS; readonly body: Block; readonly cleanup: Block }

/** A race between signals, and a sleep if `ms` is set. The winner's value is written to the log. */
interface Race {
  readonly kind: 'race'
  readonly label: string
  readonly names: readonly string[]
  readonly ms: number | undefined
  readonly source: string
}

export type Block = readonly Statement[]

export interface Program {
  readonly body: Block
  /** The workflow restarts itself until its body has run this often. */
  readonly rounds: number
  /** At each tick: the names of signals, or `cancel`. */
  readonly inputs: readonly (readonly string[])[]
}

/**
 * The ways to write a cleanup. The first two always run it. The others run it only after an error,
 * which they throw again.
 */
const CLEANUPS = {
  finally: (body: string, cleanup: string) => `try { ${body} } finally { ${cleanup} }`,
  using: (body: string, cleanup: string) =>
    `{ await using held = { async [Symbol.asyncDispose]() { ${cleanup} } }; ${body} }`,
  catch: (body: string, cleanup: string) =>
    `try { ${body} } catch (error) { ${cleanup} throw error }`,
  callback: (body: string, cleanup: string) =>
    `await (async () => { ${body} })().catch(async (error) => { ${cleanup} throw error });`,
  afterCatch: (body: string, cleanup: string) =>
    `await (async () => { let error; try { ${body} return } catch (found) { error = found } ${cleanup} throw error })();`
}

export function drawProgram(prng: Prng): Program {
  let labels = 0
  const label = () => `s${++labels}`
  const duration = () => prng.below(3) * TICK_MS + 500
  const some = <Item>(most: number, draw: () => Item) =>
    Array.from({ length: 1 + prng.below(most) }, draw)
  const step = (): Statement =>
    prng.chance(0.5)
      ? { kind: 'call', label: label() }
      : { kind: 'request', label: label(), speed: prng.chance(0.7) ? 'prompt' : 'slow' }
  const race = (): Race => {
    const names = SIGNALS.filter((_, at) => at === 0 || prng.chance(0.6))
    const ms = prng.chance(0.6) ? duration() : undefined
    const arms = prng.chance(0.2)
      ? [`comet.receive(${JSON.stringify(names)})`]
      : names.map((name) => `comet.receive('${name}')`)
    if (ms !== undefined) arms.push(`comet.sleep(${ms})`)
    return {
      kind: 'race',
      label: label(),
      names,
      ms,
      source: `Promise.${prng.pick(['race', 'any'])}([${arms}])`
    }
  }
  /**
   * Draws a block. `place` says whether it runs `alone`, as the `first` of parallel branches, or as
   * an `other`. Only the first branch receives signals, and no branch has a `setTimeout` or cleans
   * up without an error, because the order of simultaneous events is not specified.
   */
  const block = (depth: number, place: 'alone' | 'first' | 'other'): Block =>
    some(3, (): Statement => {
      const choice = prng.below(depth > 0 ? 10 : 6)
      if (choice < 2) return step()
      if (choice < 5 && place !== 'other') return race()
      if (choice < 6)
        return { kind: place === 'alone' && prng.chance(0.5) ? 'timer' : 'sleep', ms: duration() }
      if (choice < 8)
        return {
          kind: 'all',
          branches: [place === 'other' ? place : ('first' as const), 'other' as const].map((one) =>
            block(depth - 1, one)
          )
        }
      const kinds = Object.keys(CLEANUPS) as (keyof typeof CLEANUPS)[]
      const kind = prng.pick(place === 'alone' ? kinds : kinds.slice(2))
      return { kind, body: block(depth - 1, place), cleanup: some(2, step) }
    })
  const cancelsAt = prng.chance(0.75) ? prng.below(5) : undefined
  const inputs = Array.from({ length: TICKS }, (_, tick) =>
    tick === cancelsAt
      ? ['cancel']
      : Array.from({ length: prng.below(3) }, () => prng.pick(SIGNALS))
  )
  return { body: [...block(2, 'alone'), ...block(2, 'alone')], rounds: 1 + prng.below(3), inputs }
}

function printed(block: Block): string {
  return block.map((statement) => `${printedOne(statement)}\n`).join('')
}

function printedOne(statement: Statement): string {
  switch (statement.kind) {
    case 'call':
      return `await add('${statement.label}');`
    case 'request':
      return `await post('${statement.speed}', '${statement.label}');`
    case 'sleep':
      return `await comet.sleep(${statement.ms});`
    case 'timer':
      return `await new Promise((resolve) => setTimeout(resolve, ${statement.ms}));`
    case 'race':
      return `await add('${statement.label} ' + valueIn(await ${statement.source}));`
    case 'all':
      return `await join([${statement.branches.map((branch) => `(async () => { ${printed(branch)} })()`)}]);`
    default:
      return CLEANUPS[statement.kind](
        printed(statement.body),
        `await comet.cleanup(async () => { ${printed(statement.cleanup)} });`
      )
  }
}

/** One workflow, whose first argument chooses the program. */
export function sourceOf(programs: readonly Program[]): string {
  return `let round
const valueIn = (signal) => signal?.value ?? signal
const join = async (branches) => { for (const { reason } of await Promise.allSettled(branches)) if (reason) throw reason }
const add = (line) => comet.object('log', comet.runId).add(round + ' ' + line)
const post = (speed, label) => fetch('https://out.test/' + speed + '/' + comet.runId, { method: 'POST', body: round + ' ' + label })
const programs = [${programs.map(({ body }) => `async () => {\n${printed(body)}}`).join(', ')}]
export default async function flow(at, rounds, next = 1) {
  round = next
  await programs[at]()
  if (round < rounds) return comet.restart(at, rounds, round + 1)
}`
}

// Runs one turn of a workflow's function (../guest/workflows/inputs.js): all pending promise jobs,
// with the time and the seed of one entry of the run's journal. A replay must look the same as the
// first run, so the stacks of errors leave out the frames of Halley's own code.
//
// Under revision 2 of the rules (../rules.ts), a turn may be too long for one event
// (../old-data/marked-limits.ts). It then pauses between two jobs. The other jobs stay queued in
// the kept heap, and the next event continues with them, so the function notices nothing.
import { hash } from 'node:crypto'
import { RULES } from '../rules.ts'
import { SourceMap } from '../source-map.ts'
import type { Pause, Turn } from '../web/services.ts'
import { CleanupContext } from './cleanup-context.ts'
import { type Interpreter, release, seedRandom, writeText } from './interpreter.ts'

/** How many bytes of a stack are read, and how many frames are kept. */
const STACK = { bytes: 8_192, frames: 32 }

/** Steps for each frame that is read. Finding its place in the source takes about 0.5 µs. */
const FRAME_STEPS = 200

/** How many jobs run between two chances to pause. */
const JOBS = 256

export interface RunningTurn extends Turn {
  /** How often the function has drawn random bytes. */
  draws: number
  cleanup?: CleanupContext
}

/**
 * Returns undefined if the turn has ended, and otherwise what the next event needs to continue it.
 * @param spend charges steps
 */
export function runTurn(
  interpreter: Interpreter,
  turn: RunningTurn,
  spend: (steps: number) => void
): Pause | undefined {
  const { seed, time, rules, pause } = turn
  const { instance, runtime, argumentsAt, randomAt } = interpreter
  const { host, native, memory } = instance
  const { clock } = host
  const { code, meter } = host.handler?.run ?? {}
  const continued = pause?.seed === seed ? pause : undefined
  seedRandom(interpreter, continued?.random ?? hash('sha256', seed, 'buffer').readBigUInt64LE())
  turn.draws = continued?.draws ?? 0
  if (rules >= RULES.declaredCleanup) turn.cleanup = new CleanupContext(interpreter)
  // The jobs may use the clock or the seed, so the event counts as not repeatable.
  Object.assign(host, { clock: time, clockRead: true })
  let written = 0
  host.rewriteStack = (at) => {
    const bytes = Buffer.from(memory.buffer, at, Math.min(STACK.bytes, memory.length - at))
    const end = bytes.indexOf(0)
    // The text after the last line break is dropped: it is empty, or a frame that STACK.bytes has
    // cut.
    const frames = bytes
      .toString('utf8', 0, end < 0 ? undefined : end)
      .split('\n')
      .slice(0, -1)
    spend(FRAME_STEPS * frames.length)
    // The interpreter has copied the previous stack's text by now.
    native.free(written)
    written = writeText(
      instance,
      authorsStack(frames, code === undefined ? undefined : SourceMap.of(code))
    )
    return written
  }
  let steps: number | undefined
  try {
    while (native.isJobPending(runtime) !== 0) {
      if (rules === RULES.standards) steps = meter?.stepsAtPause(pause?.steps ?? 0)
      if (steps !== undefined) break
      if (turn.cleanup) turn.cleanup.runJobs()
      else release(interpreter, native.runJobs(runtime, JOBS, argumentsAt))
    }
  } finally {
    host.rewriteStack = undefined
  }
  native.free(written)
  host.clock = clock
  if (steps === undefined) return undefined
  return { seed, random: instance.view.getBigUint64(randomAt, true), draws: turn.draws, steps }
}

/**
 * The frames of the author's files and packages, at their places in the source, and those of the
 * built-ins that they have called.
 */
function authorsStack(frames: readonly string[], map: SourceMap | undefined): string {
  const kept: string[] = []
  let builtIns: string[] = []
  for (const frame of frames) {
    if (kept.length >= STACK.frames) break
    const line = `${map?.translate(frame) ?? frame}\n`
    if (line.endsWith(' (native)\n')) builtIns.push(line)
    else {
      if (!NOT_THE_AUTHORS.test(line)) kept.push(...builtIns, line)
      builtIns = []
    }
  }
  return kept.join('')
}

/** The sandbox's own scripts, what the bundler has added, and the text that `JSON.parse` reads. */
const NOT_THE_AUTHORS = / \((?:sandbox(?::\d+:\d+)?|generated code)\)\n$|^ {4}at <input>:/

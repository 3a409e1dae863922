// The type of an attack, and helpers to write one: `module` for a whole module, `get` for the body
// of an onGet.
import type { ErrorCode, Invocation } from '../../src/index.ts'
import { event } from '../support.ts'

export interface Attack {
  /** What the attack tries, in a sentence or two. */
  readonly tries: string
  /**
   * The error codes with which a case may end. 'ok' allows a case to finish without an error.
   */
  readonly stoppedBy: readonly (ErrorCode | 'ok')[]
  /**
   * The variants of the attack, by name. Each is the source of a module whose onGet is called once,
   * or a list of invocations that run in order.
   */
  readonly cases: Readonly<Record<string, string | readonly Step[]>>
}

export interface Step extends Partial<Invocation> {
  readonly code: string
  /** What it must reply; checked only where it is given. */
  readonly replies?: unknown
  /** What the state must be afterwards; checked only where it is given. */
  readonly leaves?: unknown
}

/**
 * A template tag for a module's source. Backslashes are kept, except that `\`` and `\${` lose
 * theirs. An unescaped `${…}` is filled in here.
 */
export function module(
  strings: TemplateStringsArray,
  ...parts: readonly (string | number)[]
): string {
  return String.raw(strings, ...parts)
    .replaceAll('\\`', '`')
    .replaceAll('\\${', '${')
}

/** A module with nothing but an onGet (caller) of this body. */
export function get(strings: TemplateStringsArray, ...parts: readonly (string | number)[]): string {
  return `export default { onGet (caller) { ${module(strings, ...parts)} } }`
}

/** The invocations of a case. */
export function stepsOf(source: string | readonly Step[]): readonly Step[] {
  return typeof source === 'string' ? [{ code: source }] : source
}

/**
 * The invocation for a step. Its wall-clock limit is high, so that a busy machine does not end it.
 */
export function invocationOf(step: Step): Invocation {
  const { replies: _, leaves: __, limits, ...invocation } = step
  return { event: event('get'), ...invocation, limits: { wallClockMs: 60_000, ...limits } }
}

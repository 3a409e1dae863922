// Prepares `halley try` for a class: creates the instance on which the method is tried. An instance
// has no state until its constructor has run, and its class decides whether it is ordered.

import { CliError } from '@halley/cli-kit'
import { isPlainObject, type ObjectLimits, type Value } from '@halley/model'
import type { Finished, Sandbox } from '@halley/sandbox'
import { runEvent, type Trial } from '@halley/testing/trial'
import type { ClassView } from 'halley'
import { classFailure } from './show.ts'

interface Instance extends Pick<ClassView, 'ordered' | 'methods'> {
  /** The state after the constructor and onPut, overridden by the properties that the user gave. */
  readonly state: Value
  /** The rows after the constructor and onPut, overridden by the rows that the user gave. */
  readonly rows?: Trial['rows']
}

/** @throws CliError with the sandbox's code, or REFUSED */
export async function newInstance(
  sandbox: Sandbox,
  code: string,
  file: string,
  { state, rows, payload: _, ...trial }: Trial,
  limits: ObjectLimits
): Promise<Instance> {
  const run = async (step: Trial): Promise<Finished & Pick<Trial, 'rows'>> => {
    const { outcome, rows: written } = await runEvent(
      sandbox,
      code,
      file,
      { ...trial, ...step },
      limits
    )
    if (!outcome.ok) throw classFailure(file, outcome)
    return { ...outcome, rows: written }
  }
  // A get with an empty list as its payload makes a class describe itself.
  const { reply } = await run({ event: 'get', payload: [] })
  const { ordered, methods } = reply as unknown as Instance
  // These events create the state themselves.
  if (trial.event === 'put') return { ordered, methods, state: state ?? {}, rows }
  // As on a node, an upgrade gets a copy of the previous state as its `this`.
  if (trial.event === 'upgrade')
    return { ordered, methods, state: isPlainObject(trial.previous) ? trial.previous : {}, rows }
  const created = await run({ event: 'put', ordered })
  if (created.decision === 'refuse')
    throw new CliError('REFUSED', `${file}: onPut refused to create the instance for this caller`, {
      file
    })
  return {
    ordered,
    methods,
    state: { ...(created.state as object), ...(state as object) },
    rows: { ...created.rows, ...rows }
  }
}

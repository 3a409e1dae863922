// Warns the author of a class whose state has grown large, in `halley dev`. Each call reads all of
// the state, and each change writes all of it to the log, so such a class gets slow long before it
// reaches its limit.

import type { LogLine } from '@halley/local-client'
import { bareKey, isOrdered, VALUE_BYTES } from '@halley/model'
import type { Invocation, Outcome } from '@halley/objects'

type OnRun = (node: string, invocation: Invocation, outcome: Outcome) => void

/** Wraps `onRun`, so that a run which grows a state beyond 100 KB also gives `onLine` a warning. */
export function withWarnings(
  onRun: OnRun,
  onLine?: (key: string, line: Omit<LogLine, 'seq'>) => void
): OnRun {
  return (node, invocation, outcome) => {
    onRun(node, invocation, outcome)
    const warning = largeStateWarning(invocation, outcome)
    if (warning === undefined) return
    const line = { at: invocation.time, event: invocation.event, text: warning }
    queueMicrotask(() => onLine?.(bareKey(invocation.key), line))
  }
}

function largeStateWarning({ key, state }: Invocation, outcome: Outcome): string | undefined {
  if (!outcome.ok || outcome.state.length <= VALUE_BYTES || (state?.length ?? 0) > VALUE_BYTES)
    return undefined
  const advice = isOrdered(key) ? 'keep what grows in comet.rows' : 'spread it over several objects'
  const kilobytes = Math.round(outcome.state.length / 1_000)
  return `warning: the state has grown to ${kilobytes} KB. Each call reads all of it, and it cannot exceed 1 MiB; ${advice}`
}

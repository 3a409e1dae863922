// The lines in the log of a node, which `halley start` writes to standard error: one for each
// event, as text or as JSON.
//
//   2026-12-23T16:04:05.123Z warn  12D3KooW… is down; 2 nodes are up: the connection is gone. Start
//                                  it again, or do nothing: …
//   {"time":"2026-12-23T16:04:05.123Z","level":"warn","event":"node-down",
//    "message":"12D3KooW… is down; 2 nodes are up","cause":…

import { printableLine } from '@halley/cli-kit'
import type { LogEvent } from 'halley'

export const LOG_FORMATS = ['text', 'json'] as const
export type LogFormat = (typeof LOG_FORMATS)[number]

export function logLine({ at, details, ...fields }: LogEvent, format: LogFormat): string {
  const time = new Date(at).toISOString()
  const { level, message, cause, remedy } = fields
  // `fields` is spread twice: first for the order of the keys, and last so that no detail can
  // replace one of them.
  if (format === 'json')
    return printableLine(JSON.stringify({ time, ...fields, ...details, ...fields }))
  const why = cause === undefined ? '' : `: ${cause}`
  const advice = remedy === undefined ? '' : `. ${remedy}`
  return printableLine(`${time} ${level.padEnd(5)} ${message}${why}${advice}`)
}

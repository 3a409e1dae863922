// Generates docs/reference/errors.md from each package's table of error codes.

import { BITTORRENT_ERRORS } from '../../../../packages/applications/bittorrent/src/errors.ts'
import { LIBRARY_ERRORS } from '../../../../packages/dht/local-client/src/errors.ts'
import { MAINLINE_ERRORS } from '../../../../packages/dht/mainline/src/errors.ts'
import { MODEL_ERRORS } from '../../../../packages/dht/model/src/errors.ts'
import { FAILURES } from '../../../../packages/dht/model/src/requests/failure.ts'
import {
  type Effect,
  effectOf,
  RETRIES,
  retryOf
} from '../../../../packages/dht/model/src/requests/retries.ts'
import { NETWORK_ERRORS } from '../../../../packages/dht/network/src/errors.ts'
import { CALL_ERRORS } from '../../../../packages/dht/objects/src/errors.ts'
import { STORAGE_ERRORS } from '../../../../packages/dht/storage/src/errors.ts'
import { CLIENT_ERRORS } from '../../../../packages/interfaces/client/src/errors.ts'
import { STEP_ERRORS } from '../../../../packages/interfaces/client/src/steps/errors.ts'
import { GATEWAY_ERRORS } from '../../../../packages/interfaces/gateway/src/errors/errors.ts'
import { STATUSES } from '../../../../packages/interfaces/gateway/src/errors/statuses.ts'
import { LAB_ERRORS } from '../../../../packages/measuring/lab/src/errors.ts'
import { SOURCE_ERRORS } from '../../../../packages/ordered/aso/src/errors.ts'
import { CLI_ERRORS } from '../../../../packages/tools/cli-kit/src/errors.ts'
import { SANDBOX_ERRORS } from '../../../../sandbox/src/machine/outcome.ts'
import { REWRITE_ERRORS } from '../../../../sandbox/src/wasm/errors.ts'
import { anchor, MADE, sentence, table } from './markdown.ts'

/** A package's description of an error code. */
interface Explanation {
  /** What happened, and the names of the details that come with it. */
  readonly means: string
  /** What to do, in whole sentences. Absent if that is obvious, or if the message says it. */
  readonly advice?: string
  /** Only Halley's own packages meet this error, so the page only names it. */
  readonly isInternal?: true
  /**
   * The same step may succeed later. For the codes of requests,
   * packages/dht/model/src/requests/retries.ts says that.
   */
  readonly retry?: true
}

type Table = Readonly<Record<string, Explanation>>

const REQUESTS: readonly Table[] = [
  FAILURES,
  MODEL_ERRORS,
  LIBRARY_ERRORS,
  GATEWAY_ERRORS,
  SANDBOX_ERRORS
]
const COMMANDS: readonly Table[] = [CLI_ERRORS, LAB_ERRORS, SOURCE_ERRORS]
const CLIENT: readonly Table[] = [CLIENT_ERRORS]
const BITTORRENT: readonly Table[] = [MAINLINE_ERRORS, BITTORRENT_ERRORS]
/** Errors that handlers get, in addition to those that clients get. */
const HANDLERS: readonly Table[] = [CALL_ERRORS, STEP_ERRORS]
/** The codes of `REQUESTS` that have no HTTP status. */
const UNANSWERED = REQUESTS.map((one) => only(one, (code) => !isAnswered(code)))
const OF_RUNS = /^(?:RUN_|WORKFLOW_|JOURNAL_|REPLAY_|CLEANUP_|SIGNALS_|STEPS_|REQUEST_UNANSWERED)/
const RUNS = UNANSWERED.map((one) => only(one, (code) => OF_RUNS.test(code)))
/**
 * Errors that never reach a client: the rest of the tables above, and those of the lower layers.
 */
const NODE: readonly Table[] = [
  ...UNANSWERED.map((one) => only(one, (code) => !OF_RUNS.test(code))),
  ...[NETWORK_ERRORS, STORAGE_ERRORS, REWRITE_ERRORS]
]

/** The page names these once for all limits. */
const DETAILS_OF_A_LIMIT = /; details: (?:limit, )?(?:used, )?allowed(?: \(bytes.*\))?$/
/** Errors other than those of requests are mostly read by people, who have the message. */
const PLAIN_DETAILS = /; details: .*$/

const EFFECTS: Record<Effect, string> = {
  none: 'none',
  value: 'a plain write',
  unknown: 'unknown',
  done: 'it has run'
}

function only(codes: Table, isKept: (code: string) => boolean): Table {
  return Object.fromEntries(Object.entries(codes).filter(([code]) => isKept(code)))
}

function isAnswered(code: string): code is keyof typeof STATUSES {
  return Object.hasOwn(STATUSES, code)
}

/** @param codes all error codes in the source @throws Error if one is undocumented */
export function errorsPage(codes: Iterable<string>): string {
  const explained = new Set(
    [...REQUESTS, ...HANDLERS, ...NODE, ...CLIENT, ...COMMANDS, ...BITTORRENT].flatMap(Object.keys)
  )
  const missing = [...codes].filter((code) => !explained.has(code))
  if (missing.length > 0)
    throw new Error(
      `no explanation of ${missing.join(', ')}: add it to the table of error codes of the package that throws it`
    )
  const unknown = Object.keys(RETRIES).filter((code) => !explained.has(code))
  if (unknown.length > 0)
    throw new Error(`the table of retries has codes that do not exist: ${unknown.join(', ')}`)
  const answered = explain(REQUESTS, DETAILS_OF_A_LIMIT).flatMap(({ code, text }) =>
    isAnswered(code) ? [{ code, cells: [name(code), String(STATUSES[code]), text] }] : []
  )
  const lasting = answered.filter(({ code }) => isLasting(code)).map(({ cells }) => cells)
  const temporary = answered
    .filter(({ code }) => !isLasting(code))
    .map(({ code, cells }) => [...cells, retryOf({ code }), EFFECTS[effectOf({ code })]])
  const others = (tables: readonly Table[]) =>
    table(
      ['code', 'meaning'],
      explain(tables, PLAIN_DETAILS).map(({ code, text }) => [name(code), text])
    )
  const listed = new Set<string>(answered.map(({ code }) => code))
  const internal = [...REQUESTS, ...NODE].flatMap((one) =>
    Object.keys(one).filter((code) => one[code]?.isInternal && !listed.has(code))
  )
  const internalNames = [...new Set(internal)].sort().map(name).join(', ')
  return `# Error codes

${MADE}

This page says what each error code means, and what to do about it. A code never changes its
meaning, but its message may change. The details hold the figures and names that the message
mentions, such as \`used\` and \`allowed\` for a limit.

| where | how an error looks |
| --- | --- |
| HTTP | \`{ "error": { "code": "NOT_FOUND", "message": "…", …details } }\`, with the status below. With 429 and 503, \`Retry-After\` says when to try again. |
| library | a \`HalleyError\` with \`code\`, \`message\` and \`details\` |
| command line | \`halley: message (CODE)\` on standard error, and exit code 1; with \`--json\` the same JSON as over HTTP. Wrong usage has exit code 2 and no code. |

## Requests that fail in the cluster

"Retry" is \`now\` if the same request may succeed within seconds, or at another node. The client and
the command line then retry by themselves, if that is [safe](../build/client.md#retries).

"Effect" says what the failed attempt may have done to the object. "A plain write" means that a put or
delete that runs no handler may still take effect, but that no handler has changed anything. If an
error has the detail \`outcome\`, its effect is unknown, whatever the code.

${table(['code', 'HTTP:', 'meaning', 'retry', 'effect'], temporary)}

## Requests that are refused

These requests have had no effect, and a retry fails again until something is changed.

${table(['code', 'HTTP:', 'meaning'], lasting)}

## In handlers

A call of \`comet\` throws these, or rejects its promise with an \`Error\` that has the \`code\`. It may also have a code that a client would
receive, such as \`NOT_FOUND\`, \`REFUSED\` or \`TIMEOUT\`. An error that the handler does not catch fails its event with \`HANDLER_THREW\`, and \`details.thrown\` is
the code.

${others(HANDLERS)}

## Workflows

A [run](../build/runs.md) fails with these codes, or refuses a request with them.

${others(RUNS)}

## Nodes

Most of these make \`createNode\` and \`halley start\` fail. While a node runs, a request that meets a
disk error fails with \`STORAGE_FAILED\`, and has the disk's code as \`details.reason\`.

${others(NODE)}

Halley's own parts also use these codes among themselves. If a request fails with one, please report
it: ${internalNames}.

## Client

The [client](../build/client.md) has these codes in addition to those of nodes.

${others(CLIENT)}

## Command line

A command has these codes, and also passes on those of its node.

${others(COMMANDS)}

## BitTorrent

${others(BITTORRENT)}
`
}

/** Whether the request has had no effect, and would fail again. */
function isLasting(code: string): boolean {
  return retryOf({ code }) === 'no' && effectOf({ code }) === 'none'
}

/**
 * The description of each code, sorted. Several packages may throw the same code for different
 * reasons.
 */
function explain(tables: readonly Table[], omitted: RegExp): { code: string; text: string }[] {
  const entries = tables.flatMap((one) => Object.entries(one)).filter(([, one]) => !one.isInternal)
  return [...Map.groupBy(entries, ([code]) => code)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([code, reasons]) => ({
      code,
      text: [...new Set(reasons.map(([, one]) => textOf(one, omitted)))].join(' Another cause: ')
    }))
}

function textOf({ means, advice, retry }: Explanation, omitted: RegExp): string {
  const shown = means.replace(omitted, '')
  const [whole = '', details] = /; details: ([^.]*)/.exec(shown) ?? []
  return [
    sentence(shown.replace(whole, '')),
    advice ?? (retry && 'A retry may help.'),
    details && `Details: ${details}.`
  ]
    .filter(Boolean)
    .join(' ')
}

/** A link to a code that several sections have leads to the first. */
function name(code: string): string {
  return `${anchor(code)}\`${code}\``
}

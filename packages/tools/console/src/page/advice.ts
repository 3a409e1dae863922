// What the console advises about an error. The manual's advice (REMEDIES) is written for programs
// and commands, so it is replaced wherever it names their fields, headers or options.
import type { ApiError } from './api.ts'

/** Advice by error code. Backticks mark code, and an empty text means that the message suffices. */
export type Advice = Readonly<Record<string, string>>

const MAY_HAVE_WRITTEN =
  'A change may still take effect, so look at the object before you repeat it.'
const NODES_DOWN = `The Network section shows which nodes are down. ${MAY_HAVE_WRITTEN}`
const OTHER_NODE = 'Use the console of another node.'
const RESOLVE = 'The object’s page compares the concurrent versions, and says how to resolve them.'
const WAIT = 'Wait a moment, and try again.'

const IN_CONSOLE: Advice = {
  BUDGET_EXCEEDED: 'The budget fills again within a minute. The object’s page shows its usage.',
  BUSY: WAIT,
  CLASS_UNAVAILABLE: NODES_DOWN,
  CLASS_UNKNOWN: 'The Objects section lists the classes.',
  CLOCK_OFF: `Set the clock of the node. Until then, use the console of another node.`,
  CLOSED: OTHER_NODE,
  CODE_INVALID: 'Correct the code.',
  CONFLICT: RESOLVE,
  CONNECTIONS_FULL: WAIT,
  CONTEXT_AHEAD: WAIT,
  FOUNDER_UNREACHABLE:
    'Start the nodes that are down, and try again. The Network section shows them.',
  HANDLER_THREW: 'Nothing was changed. Check what you sent, or correct the object’s code.',
  HEADERS_TOO_LARGE: 'Send a smaller payload.',
  INSTANCE_UNREACHABLE: 'Try again. The Network section shows which nodes are down.',
  JSON_INVALID:
    'If you mean text, put it in double quotes, as in `"[urgent] buy milk"`. Inside them, write `\\"` for a quote and `\\n` for a new line.',
  METHOD_THREW: '',
  METHOD_UNKNOWN: 'The page of the class lists its methods.',
  NODE_UNREACHABLE: `Start the node again, or use the console of another node. This page recovers by itself. ${MAY_HAVE_WRITTEN}`,
  NOT_FOUND: 'It may have been deleted, or have expired.',
  NOT_OWNER:
    'The console cannot sign with an owner’s key. Use the console of the creator’s node, or the `halley` command with `--owner-key`.',
  NO_MAJORITY: NODES_DOWN,
  NO_REPLICA: NODES_DOWN,
  OUTBOX_FULL: 'The object’s page shows what they are waiting for.',
  PRECONDITION_FAILED: 'The object has changed meanwhile, so nothing was written.',
  READ_QUORUM_UNMET: NODES_DOWN,
  RECORD_FULL: RESOLVE,
  REFUSED: '',
  RIGHT_MISSING: 'Choose “Forget the token”, and enter one with a higher scope.',
  ROUTE_UNKNOWN: 'The node may have been upgraded. Reload this page.',
  ROWS_UNAVAILABLE: 'Only an ordered object has rows.',
  RUN_UNKNOWN: 'Check the id, or start the run.',
  SIBLINGS_FULL: RESOLVE,
  STOPPING: OTHER_NODE,
  TIMEOUT: NODES_DOWN,
  TOKEN_INVALID: 'Reload this page, and enter a valid token.',
  URL_INVALID: '',
  VALUE_INVALID: '',
  WRITE_QUORUM_UNMET: NODES_DOWN
}

/** For code that runs in the browser, where there is no node to configure and no log to read. */
export const IN_EDITOR: Advice = {
  CONFLICT: '',
  HANDLER_THREW: 'Correct the code in the editor, or give it another value.',
  INSTRUCTIONS_EXCEEDED: 'Look for an endless loop, or split the work over several events.',
  INTERNAL: 'Reload this page. Your code is kept.',
  ROWS_UNAVAILABLE: 'Only an ordered object has rows. Tick “Ordered”.',
  SANDBOX_FAULT: 'Reload this page. Your code is kept.'
}

const RECONNECT = 'Heal the network, start the nodes that are down, or ask another node.'

/** For the simulated network, which no command can reach. */
export const IN_PLAY: Advice = {
  ...IN_EDITOR,
  BUDGET_EXCEEDED: 'Let a minute pass.',
  CONFLICT: 'Give the code an `onMerge` or `crdt` fields, and start over.',
  NOT_FOUND: 'Start over to create the object.',
  NO_MAJORITY: RECONNECT,
  NO_REPLICA: RECONNECT,
  READ_QUORUM_UNMET: RECONNECT,
  TIMEOUT: RECONNECT,
  WRITE_QUORUM_UNMET: RECONNECT
}

/** @param own the advice of the place that shows the error, which comes first */
export function adviceOn({ code, details }: ApiError, own: Advice = {}): string {
  // A method or a handler chooses its own codes, so Halley's advice does not apply to those.
  if (details?.method !== undefined) return ''
  return [own, IN_CONSOLE, REMEDIES].find((advice) => Object.hasOwn(advice, code))?.[code] ?? ''
}

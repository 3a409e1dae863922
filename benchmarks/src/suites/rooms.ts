// Measures rooms through real gateways and clients: the cursors of 50 users beside a Durable Object
// on workerd, one broadcast to 10,000 listeners, and a keystroke in Yjs documents of several sizes.

import { join } from 'node:path'
import { installWorkerd, WORKERD_VERSION } from '../counters/workerd.ts'
import { count, meaningOfSpread, table, tableOfRecords } from '../figures.ts'
import { OPERATOR, startNodes } from '../nodes.ts'
import { type Broadcast, measureBroadcast } from '../rooms/broadcast.ts'
import { type Keystrokes, measureKeystrokes } from '../rooms/keystrokes.ts'
import {
  DRAIN_MS,
  MOVES_PER_SECOND,
  type Moves,
  movesOnHalley,
  movesOnWorkerd,
  USERS
} from '../rooms/moves.ts'
import { across, byRow, type Runs, repeated } from '../runs.ts'

const PARTS = ['moves', 'broadcast', 'keystrokes']

const Y_DOCUMENT = join(
  import.meta.dirname,
  '../../../packages/interfaces/client/src/yjs/document.ts'
)

const classes = {
  cursors: "import { Room } from 'halley-dht/object'\nexport default class extends Room {}",
  stadium: `import { Room } from 'halley-dht/object'
    export default class extends Room {
      static roomOptions = { presence: false }
      score = 0
      goal() { this.room.broadcast('score', ++this.score) }
    }`,
  text: `import { YDocument } from ${JSON.stringify(Y_DOCUMENT)}\nexport default class extends YDocument {}`
}

const SETUP = {
  classes,
  files: { '--tokens': `operate ${OPERATOR}\ncall:${Object.keys(classes)} visitor\n` }
}

export interface RoomsResult {
  readonly workerd: string
  readonly moves: readonly Moves[]
  readonly broadcast?: Broadcast
  readonly keystrokes: readonly Keystrokes[]
}

export const bench = repeated(async (input, isShort): Promise<RoomsResult> => {
  const parts = input?.toLowerCase().split(',') ?? PARTS
  if (!parts.every((part) => PARTS.includes(part)))
    throw new RangeError(`${input} is not a list of parts (${PARTS.join(', ')}).`)
  // The joins are stored, and reach the database with a checkpoint that has to be over before the
  // moves are measured.
  const seconds = isShort ? { warm: 2, measured: 3 } : { warm: 20, measured: 8 }
  const moves: Moves[] = []
  const keystrokes: Keystrokes[] = []
  if (parts.includes('moves')) {
    await installWorkerd()
    for (const relay of ['each move', 'in batches'] as const)
      moves.push(await movesOnWorkerd(relay, seconds))
  }
  if (parts.includes('moves') || parts.includes('keystrokes')) {
    await using nodes = await startNodes(1, SETUP)
    if (parts.includes('moves')) moves.push(await movesOnHalley(nodes, seconds))
    if (parts.includes('keystrokes')) keystrokes.push(...(await measureKeystrokes(nodes, isShort)))
  }
  const result = { workerd: WORKERD_VERSION, moves, keystrokes }
  if (!parts.includes('moves') && !parts.includes('broadcast')) return result
  await using nodes = await startNodes(3, SETUP)
  if (parts.includes('moves')) moves.push(await movesOnHalley(nodes, seconds))
  return parts.includes('broadcast')
    ? { ...result, broadcast: await measureBroadcast(nodes, isShort) }
    : result
})

export function show(runs: Runs<RoomsResult>): string {
  const moves = byRow(runs, (run) => run.moves)
  const keystrokes = byRow(runs, (run) => run.keystrokes)
  const broadcasts = byRow(runs, ({ broadcast }) => (broadcast ? [broadcast] : []))
  const cursors = [
    `${USERS} users at one address each move ${MOVES_PER_SECOND} times a second, and see all others. With Halley they are visitors who set their presence, spread over the nodes, which have their default limits. With workerd ${runs[0].workerd}, one Durable Object sends each move to the other WebSockets, or collects those of 10 ms in one message, as Halley does by itself. A move that is still queued ${DRAIN_MS / 1_000} s after the end does not count as shown. The delay is from a move until another user has it; all users share one process, and the cores with the nodes. CPU is that of all nodes, as a share of one core, and for each move that arrived meanwhile, however old.`,
    table(
      [
        '',
        'nodes',
        'p50, ms',
        'p99, ms',
        'moves shown, %',
        'CPU, %',
        'for a move, µs',
        'bytes written to disk'
      ],
      moves.map((row) => {
        const cell = (name: Exclude<keyof Moves, 'system'>) => across(row, (run) => run[name])
        const shares = (['shown', 'cores'] as const).map((name) =>
          across(row, (run) => 100 * run[name])
        )
        return [
          row[0].system,
          row[0].nodes,
          cell('p50Ms'),
          cell('p99Ms'),
          ...shares,
          cell('cpuUs'),
          cell('diskBytes')
        ]
      })
    )
  ]
  const typing = [
    'Users type in a Yjs document on one node, and each waits until its keystroke is stored. A lone writer has one reader. The CPU time is the node’s, and includes the broadcasts and the compactions.',
    table(
      ['characters of the document', 'writers', 'CPU for a keystroke, ms'],
      keystrokes.map((row) => [
        count(row[0].characters),
        row[0].writers,
        across(row, (run) => run.cpuMs)
      ])
    )
  ]
  return [
    ...(moves.length === 0 ? [] : cursors),
    ...broadcasts.flatMap(showBroadcast),
    ...(keystrokes.length === 0 ? [] : typing),
    meaningOfSpread(runs.length)
  ].join('\n\n')
}

function showBroadcast(runs: Runs<Broadcast>): string[] {
  const cell = (name: keyof Broadcast) => across(runs, (run) => run[name])
  return [
    `A method broadcasts to ${count(runs[0].listeners)} listeners, which share 30 WebSockets at three nodes. The leader’s messages are those beyond what the same call costs in an empty room.`,
    tableOfRecords([
      {
        'gateways besides the leader': cell('gateways'),
        'messages of the leader': cell('messages'),
        'ms until the last listener has it': cell('lastMs'),
        'CPU of all nodes, ms': cell('cpuMs'),
        'joins a second': cell('joinsPerSecond')
      }
    ])
  ]
}

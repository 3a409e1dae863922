// The CPU time of a keystroke in Yjs documents of several sizes, with the compactions that the
// keystrokes cause.
import { setTimeout } from 'node:timers/promises'
import * as Y from 'yjs'
import { HalleyProvider } from '../../../packages/interfaces/client/src/yjs/provider.ts'
import { until } from '../../../test/support/wait.ts'
import { figure } from '../figures.ts'
import { watch } from '../network/usage.ts'
import type { Nodes } from '../nodes.ts'

export interface Keystrokes {
  readonly characters: number
  readonly writers: number
  readonly cpuMs: number
}

/**
 * A document is written in pieces of this length at scattered places, as one that has been edited
 * for long.
 */
const PIECE = 'the quick brown fox jumps over the lazy dog, and '.padEnd(50)

/** Keystrokes that arrive together share their batch and their sync. */
const WRITERS = 10

/** The document's timer compacts a second after it is set. */
const COMPACTED_MS = 1_500

export async function measureKeystrokes(nodes: Nodes, isShort: boolean): Promise<Keystrokes[]> {
  const typed = isShort ? 500 : 1_500
  // A warm-up, during which V8 compiles the node's code.
  await measure(nodes, 0, 4 * typed, WRITERS)
  const rows: Keystrokes[] = []
  for (const writers of [1, WRITERS])
    for (const characters of [1_000, 100_000, 2_000_000])
      rows.push(await measure(nodes, characters, typed, writers))
  return rows
}

async function measure(
  nodes: Nodes,
  characters: number,
  typed: number,
  writers: number
): Promise<Keystrokes> {
  using docs = new DisposableStack()
  const open = (doc: Y.Doc) => {
    docs.defer(() => doc.destroy())
    return new HalleyProvider(nodes.connect(0, 'visitor'), 'text', `${characters}-${writers}`, doc)
  }
  const doc = new Y.Doc()
  const text = doc.getText()
  const piece = PIECE.repeat(Math.ceil(characters / 200_000))
  // The golden ratio scatters the places, in the same way in each run.
  while (text.length < characters)
    text.insert(((text.length * 0.618 * text.length) % (text.length + 1)) | 0, piece)
  const all = [
    open(doc),
    ...Array.from({ length: Math.max(1, writers - 1) }, () => open(new Y.Doc()))
  ]
  const settled = async (length: number) => {
    await until(() =>
      all.every((one) => one.synced && one.saved && one.doc.getText().length === length)
    )
    await setTimeout(COMPACTED_MS)
  }
  const { length } = text
  await settled(length)
  let left = typed
  const type = async (writer: HalleyProvider, index: number) => {
    const own = writer.doc.getText()
    let cursor = Y.createRelativePositionFromTypeIndex(
      own,
      Math.floor((length * (index + 0.5)) / writers)
    )
    while (left-- > 0) {
      const at = Y.createAbsolutePositionFromRelativePosition(cursor, writer.doc)?.index ?? 0
      own.insert(at, 'x')
      cursor = Y.createRelativePositionFromTypeIndex(own, at + 1, -1)
      await new Promise((resolve) => writer.once('saved', resolve))
    }
  }
  const { cpuSeconds } = await watch(nodes.pids, async () => {
    await Promise.all(all.slice(0, writers).map(type))
    await settled(length + typed)
  })
  return { characters, writers, cpuMs: figure((1_000 * cpuSeconds) / typed) }
}

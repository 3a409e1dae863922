// Counts the messages that the instances of a group have received, by the classes of sender and
// receiver. The log entry with a message's changes also changes its count. `halley undo` compares
// the counts with those in its save, to learn which classes have exchanged messages since.
import { classOfSender, type Failure, isClassName, under } from '@halley/model'
import type { Change } from '../disk/journal.ts'
import { stored } from '../disk/layout.ts'
import { KEYS } from '../objects/format.ts'
import type { Readable } from '../objects/view.ts'
import { list, pair, type TypeOf, text, whole } from '../wire/codec.ts'
import type { Letter } from './format.ts'

/** The most pairs of classes that an answer lists. */
const PAIRS = 10_000

const COUNT = stored(whole())

/** `SENDER/RECEIVER`, and the number of messages. */
export const TRAFFIC = list(pair(text(1_024), whole()), PAIRS)

/**
 * A damaged count restarts at 0. It then differs from any saved count above 0, so an undo assumes
 * that messages were exchanged.
 */
function countIn(bytes: Uint8Array | undefined): number {
  return COUNT.tryDecode(bytes) ?? 0
}

/** The change that counts a message to an instance of this class. */
export function counted(view: Readable, { from, isInstance }: Letter, receiver: string): Change[] {
  const sender = classOfSender(from, isInstance)
  if (!isClassName(sender)) return []
  const key = `${KEYS.traffic}${sender}/${receiver}`
  return [[key, COUNT.encode(countIn(view.read(key)) + 1)]]
}

export function trafficIn(view: Readable): { readonly counts: TypeOf<typeof TRAFFIC> } | Failure {
  const counts: [string, number][] = []
  for (const [key, bytes] of view.scan(under(KEYS.traffic)))
    if (counts.push([key.slice(KEYS.traffic.length), countIn(bytes)]) > PAIRS)
      return {
        code: 'VALUE_TOO_LARGE',
        message: `over ${PAIRS} pairs of classes exchange messages`
      }
  return { counts }
}

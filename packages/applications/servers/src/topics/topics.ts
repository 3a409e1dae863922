// The client side of topic.ts: publishes messages to the topics in a Halley network, and reads
// them, through any node.
import { randomBytes } from 'node:crypto'
import type { Remote } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { type ClassNode, Instances, oncePerKey } from '../common/front-end.ts'
import { moveShelves, type ShelfNode } from '../old-data/topic-shelves.ts'
import { Feeds } from './feeds.ts'
import type Topic from './topic.ts'
import type { Entry } from './topic.ts'

/** The retention time of messages. */
export const KEPT_MS = 12 * 3_600_000

/**
 * A reader gets its messages in batches of about this many characters, so one that is slow or has
 * stopped keeps little in memory.
 */
const BATCH_CHARACTERS = 64_000

const code = await readObject(new URL('./topic.ts', import.meta.url))

/**
 * Which earlier messages a reader wants: all, none, the last one, those since a time (ms), or those
 * after these ids.
 */
export type Since = 'all' | 'none' | 'latest' | number | readonly string[]

/** A batch of messages for a reader. */
export interface News {
  readonly entries: readonly Entry[]
  /**
   * The id from which the reader could resume, as of before these entries. Empty if there is none.
   */
  readonly position: string
  /** Whether the next batch continues this one, with messages that were already there. */
  readonly hasMore: boolean
}

export class Topics {
  readonly #topics: Instances<Topic>
  readonly #node: ShelfNode
  readonly #once = oncePerKey()
  readonly #feeds = new Feeds((name, signal) => this.#topics.watch<Entry[]>(name, 'recent', signal))

  constructor(node: ClassNode & ShelfNode) {
    this.#topics = new Instances(node, 'ntfy-topic', code)
    this.#node = node
  }

  /**
   * Publishes a message, at once or at a later time (ms). Returns its id when it is durable.
   * @param options with `name`, it replaces the scheduled message of that name or id
   */
  async publish(
    name: string,
    text: string,
    options: { at?: number | undefined; name?: string | undefined } = {}
  ): Promise<string> {
    const [topic, suffix] = [await this.#open(name), randomBytes(4).toString('hex')]
    if (options.at === undefined) return topic.publish(suffix, text, options.name)
    return topic.schedule(suffix, text, options.at, options.name)
  }

  /** The next batch of scheduled messages. An empty batch is the last one. */
  async later(name: string, after = ''): Promise<Entry[]> {
    const topic = await this.#open(name)
    return batchAfter(after, (id) => topic.after(id, true))
  }

  /**
   * Yields the missed messages, and then each new message until the signal is aborted. A batch may
   * be empty.
   */
  async *read(name: string, since: Since, signal: AbortSignal): AsyncGenerator<News, void, void> {
    const topic = await this.#open(name)
    let position: string | undefined
    for await (const recent of this.#feeds.follow(name, signal)) {
      let after: string = position ?? (await startOf(topic, since, recent))
      // The watch reports only the latest messages. If they do not reach back to `after`, the topic
      // is read page by page.
      const isCovered = (recent[0]?.id ?? '') <= after
      // The end is fixed before the reading begins. Otherwise a slow reader of a busy topic would
      // never reach it.
      const end = (isCovered ? recent : await topic.recent()).at(-1)?.id ?? ''
      for (let hasMore = true; hasMore;) {
        const entries = isCovered
          ? recent.filter(({ id }) => id > after)
          : await batchAfter(after, async (id) => (id < end ? topic.after(id, false) : []))
        const last = entries.at(-1)?.id
        hasMore = last !== undefined && last < end
        yield { entries, position: after, hasMore }
        // A first batch that is empty continues from the topic's end, and not from `after`, because
        // `since` may be a time that has not come yet.
        after = last ?? position ?? end
        position = after
      }
    }
  }

  async #open(name: string): Promise<Remote<Topic>> {
    const topic = this.#topics.of(name)
    await this.#once(name, () => moveShelves(this.#node, name, topic))
    return topic
  }
}

/** When the message with this id was published, in ms. */
export function timeOf(id: string): number {
  return Number.parseInt(id.slice(0, 8), 36)
}

/**
 * An id for a reader that has all messages up to this time. An id is the time as 8 digits of base
 * 36, and a random suffix. `zzzzzzzz` sorts after every such suffix.
 */
export function idAt(time: number): string {
  const bounded = Math.min(Math.max(time, 0), 36 ** 8 - 1)
  return `${bounded.toString(36).padStart(8, '0')}zzzzzzzz`
}

/** The id after which a reader's messages begin. */
async function startOf(
  topic: Remote<Topic>,
  since: Since,
  recent: readonly Entry[]
): Promise<string> {
  const last = recent.at(-1)?.id ?? ''
  if (since === 'all') return ''
  if (since === 'none') return last
  // No two messages of a topic have the same time.
  if (since === 'latest') return last && idAt(timeOf(last) - 1)
  if (typeof since === 'number') return idAt(since - 1)
  // A reader of several topics gives the ids of all of them. Those that this topic does not know
  // are of other topics, or of messages that are gone.
  const known = since.length === 1 ? [] : await topic.known([...since])
  return (known.length > 0 ? known : since).toSorted().at(-1) ?? ''
}

/** Joins pages until they make a batch. An empty page is the last one. */
async function batchAfter(
  id: string,
  pageAfter: (id: string) => Promise<Entry[]>
): Promise<Entry[]> {
  const entries: Entry[] = []
  for (let characters = 0; characters < BATCH_CHARACTERS;) {
    const page = await pageAfter(entries.at(-1)?.id ?? id)
    if (page.length === 0) break
    entries.push(...page)
    for (const { id, text } of page) characters += id.length + text.length
  }
  return entries
}

// `node.activity`: gathers from all nodes the log lines and the call counts of a class, and the
// free disk space. Each node keeps only its own (packages/dht/local-client/src/logs.ts, tally.ts),
// and nothing travels until somebody asks.
// Logs may be private, so a node answers only the peers that may also export its objects.

import { checked, invalidRequest, Logs, refuseUnknown } from '@halley/local-client'
import {
  bareKey,
  type Failure,
  instanceKey,
  type Key,
  type Message,
  parseClassName
} from '@halley/model'
import { type Catalog, usable } from '../classes/catalog.ts'
import type { Activity, ClassLogs, ClassLogsOptions, ClassSummary, Disks } from './api.ts'
import {
  encodeJson,
  type Inquiry,
  PAGE,
  type Report,
  readCursor,
  readInquiry,
  readReport
} from './reports.ts'
import { sumOf, Tally } from './tally.ts'

type Exchanged = Extract<Message, { type: 'inquiry' | 'report' }>

export interface ActivityParts {
  readonly self: string
  readonly logs: Logs
  readonly catalog: () => Catalog
  /** The other nodes, and whether each is up and reads inquiries. */
  readonly others: () => ReadonlyMap<string, boolean>
  /** Undefined if the database is in memory. */
  readonly freeBytes: () => number | undefined
  readonly mayRead: (peer: string) => boolean
  readonly send: (peer: string, message: Exchanged) => void
}

/** A node that is slower than this counts as silent. Its lines come with a later answer. */
const ANSWER_MS = 2_000

const NOTHING: Report = { lines: [], hasMore: false, lost: false, methods: [], failures: [] }

export class ClassActivity implements Activity {
  readonly tally = new Tally()
  readonly #parts: ActivityParts
  /** By peer and id. */
  readonly #pending = new Map<string, (report?: Report) => void>()
  #lastId = 0

  constructor(parts: ActivityParts) {
    this.#parts = parts
    parts.logs.onFailure = (key, source, failure, at) => this.#failed(key, source, failure, at)
  }

  async logs(name: string, options: ClassLogsOptions = {}): Promise<ClassLogs> {
    refuseUnknown('activity.logs', options, { next: true, id: true })
    const { next, id } = options
    if (id !== undefined) checked(() => instanceKey(name, id))
    const cursor = next === undefined ? {} : readCursor(next)
    if (cursor === undefined) throw invalidRequest('"next" is that of an earlier answer')
    // The cursor names each node by the end of its id, which keeps it short enough for a URL in a
    // large cluster.
    const short = (node: string): string => `~${node.slice(-8)}`
    this.#checkKnown(name)
    const { reports, silent } = await this.#askAll((node) => ({
      name,
      after: cursor[short(node)] ?? 0,
      ...(id !== undefined && { id })
    }))
    const lines = [...reports].flatMap(([node, report]) =>
      report.lines.map((line) => ({ ...line, node }))
    )
    const lost = [...reports].some(([, report]) => report.lost && next !== undefined)
    for (const { node, seq } of lines) cursor[short(node)] = seq
    return {
      lines: lines.sort((a, b) => a.at - b.at || a.seq - b.seq),
      next: Buffer.from(encodeJson(cursor)).toString('base64url'),
      hasMore: reports.values().some(({ hasMore }) => hasMore),
      lost,
      silent
    }
  }

  async summary(name: string): Promise<ClassSummary> {
    this.#checkKnown(name)
    const { reports, silent } = await this.#askAll(() => ({ name }))
    return { ...sumOf([...reports.values()]), silent }
  }

  async disks(): Promise<Disks> {
    const { self, mayRead } = this.#parts
    const { reports, silent } = await this.#askAll(() => ({}))
    // Reports of untrusted nodes are ignored. An undo checks the free space first
    // (tools/exports/src/undo/bring-back.ts), and a false report could stop it.
    const strangers = [...reports.keys()].filter((node) => node !== self && !mayRead(node))
    const disks = [...reports].flatMap(([node, { freeBytes }]) =>
      freeBytes === undefined || strangers.includes(node) ? [] : { node, freeBytes }
    )
    return { disks, silent: [...silent, ...strangers].sort() }
  }

  received(from: string, { type, id, body }: Exchanged): void {
    if (type === 'report') return this.#pending.get(`${from} ${id}`)?.(readReport(body))
    const inquiry = this.#parts.mayRead(from) ? readInquiry(body) : undefined
    this.#parts.send(from, {
      type: 'report',
      id,
      body: encodeJson(inquiry ? this.#report(inquiry) : null)
    })
  }

  #failed(key: Key, source: string, failure: Failure, at: number): void {
    const catalog = this.#parts.catalog()
    const name = catalog.nameOf(key)
    if (catalog.records.has(name))
      this.tally.failed(name, bareKey(key).slice(name.length + 1), source, failure, at)
  }

  #report({ name, after, id }: Inquiry): Report {
    if (name === undefined) return { ...NOTHING, freeBytes: this.#parts.freeBytes() }
    if (after === undefined) return { ...NOTHING, ...this.tally.countsOf(name) }
    const ordered = this.#parts.catalog().records.get(name)?.ordered ?? true
    const { lines: all, lost } = Logs.readClass(this.#parts.logs, name, ordered, after, id)
    let characters = 0
    const lines = all.slice(0, PAGE.lines).filter(({ id, text }, at) => {
      characters += id.length + text.length
      return at === 0 || characters <= PAGE.characters
    })
    // A loss is reported only together with lines. Without a line the cursor stays, and the same
    // loss would be reported again and again.
    return { ...NOTHING, lines, hasMore: lines.length < all.length, lost: lost && lines.length > 0 }
  }

  /**
   * Throws CLASS_UNKNOWN (through `usable`) for an unknown class. It uses this node's copy of the
   * catalog, so logs can be read without a majority.
   */
  #checkKnown(name: string): void {
    const { records } = this.#parts.catalog()
    if (!records.has(checked(() => parseClassName(name)))) usable(name, undefined, records)
  }

  async #askAll(inquiryFor: (node: string) => Inquiry) {
    const { self, others } = this.#parts
    const reports = new Map([[self, this.#report(inquiryFor(self))]])
    const silent: string[] = []
    await Promise.all(
      Array.from(others(), async ([node, answers]) => {
        const report = answers ? await this.#ask(node, inquiryFor(node)) : undefined
        if (report === undefined) silent.push(node)
        else reports.set(node, report)
      })
    )
    return { reports, silent: silent.sort() }
  }

  #ask(node: string, inquiry: Inquiry): Promise<Report | undefined> {
    const id = ++this.#lastId
    return new Promise((resolve) => {
      const end = (report?: Report): void => {
        clearTimeout(timer)
        this.#pending.delete(`${node} ${id}`)
        resolve(report)
      }
      const timer = setTimeout(end, ANSWER_MS)
      this.#pending.set(`${node} ${id}`, end)
      this.#parts.send(node, { type: 'inquiry', id, body: encodeJson(inquiry) })
    })
  }
}

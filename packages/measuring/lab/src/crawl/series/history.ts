// The folder of a series of crawls. Its journal is the only state. All other files are derived from
// the journal again at each start. A session is the time for which a node stays online
// (sessions.ts).
//
//   journal.jsonl          the begin, the visits and the end of each crawl
//   crawls.csv             a row for each crawl
//   agents.csv             the software of each crawl
//   sessions.csv           a row for each session, as a churn trace
//   plots/, report.html    see report.ts
//
// Rows go to their files and are forgotten, so the memory depends on the size of the network, and
// not on how long it is watched.
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { LabError } from '../../errors.ts'
import { tableOf } from '../../results/summary.ts'
import { Journal, LOCK, writing } from '../journal.ts'
import { plainAgent } from '../tables.ts'
import { type CrawlRow, Overview } from './overview.ts'
import { filesOf, type SeriesSummary, summaryOf } from './report.ts'
import { type Ended, type Line, type Session, Sessions } from './sessions.ts'

const JOURNAL = 'journal.jsonl'
/** The rows of sessions.csv that will not change. */
const CLOSED = '.closed-sessions.csv'
const HEADERS = {
  'crawls.csv': [
    'crawl',
    'began',
    'seconds',
    'status',
    'up',
    'unreachable',
    'unknown',
    'stale',
    'joined',
    'left'
  ],
  'agents.csv': ['crawl', 'began', 'agent', 'nodes'],
  [CLOSED]: ['node', 'start', 'end', 'state', 'seconds', 'start_known']
}
type Table = keyof typeof HEADERS
const BUFFERED_CHARACTERS = 65_536

export function isSeries(folder: string): boolean {
  return existsSync(join(folder, JOURNAL))
}

export class History {
  readonly overview = new Overview()
  readonly sessions = new Sessions((session) => {
    this.overview.addSession(session)
    this.#addRows(CLOSED, [rowOf(session)])
  })
  readonly #folder: string
  readonly #journal: Journal<Line>
  /** Rows that are not yet in their files. */
  readonly #unwritten = new Map<Table, string>()
  /** Whether a crawl has begun and not ended yet. */
  #isCrawling = false

  private constructor(folder: string, journal: Journal<Line>) {
    this.#folder = folder
    this.#journal = journal
  }

  /** @throws LabError RESULTS_TAKEN, FILE_UNWRITABLE */
  static async open(folder: string): Promise<History> {
    const present = existsSync(folder) ? writing(folder, () => readdirSync(folder)) : []
    if (!present.includes(JOURNAL) && present.some((name) => name !== LOCK))
      throw new LabError(
        'RESULTS_TAKEN',
        `${folder} has other files; name a new folder with --out`,
        {
          folder
        }
      )
    const history = new History(folder, await Journal.open(folder, JOURNAL))
    try {
      for (const [name, header] of Object.entries(HEADERS))
        writing(folder, () => writeFileSync(join(folder, name), tableOf([header])))
      await history.#journal.replay((line) => history.#apply(line))
      history.#endCrawl()
      return history
    } catch (error) {
      await history.close()
      throw error
    }
  }

  /** @throws LabError FILE_UNWRITABLE */
  append(line: Line): void {
    this.#journal.append(line)
    if (line.kind === 'end') this.#journal.sync()
    this.#apply(line)
  }

  /** Brings the derived files up to date. @throws LabError FILE_UNWRITABLE */
  publish(): SeriesSummary {
    const open = this.sessions.remaining
    const summary = summaryOf(this.overview, open, {
      gaps: this.sessions.gaps,
      damaged: this.#journal.damaged
    })
    const path = (name: string) => join(this.#folder, name)
    // Somebody may be reading the files meanwhile.
    const partial = path('.partial')
    this.#flush()
    writing(this.#folder, () => {
      copyFileSync(path(CLOSED), partial)
      appendFileSync(partial, tableOf(open.map(rowOf)))
      renameSync(partial, path('sessions.csv'))
      mkdirSync(path('plots'), { recursive: true })
      for (const [name, content] of filesOf(this.overview, open, summary)) {
        writeFileSync(partial, content)
        renameSync(partial, path(name))
      }
    })
    return summary
  }

  close(): Promise<void> {
    rmSync(join(this.#folder, CLOSED), { force: true })
    return this.#journal.close()
  }

  #apply(line: Line): void {
    if (line.kind === 'begin') {
      this.#endCrawl()
      this.#isCrawling = true
      this.overview.begin(line)
    }
    // The line is skipped if the `begin` line of its crawl was damaged.
    if (!this.#isCrawling || line.crawl !== this.overview.crawl) return
    // The sessions that this line ends are counted by the growth of `overview.ended`.
    const ended = this.overview.ended
    this.sessions.add(line)
    if (line.kind === 'end') this.#endCrawl(line, this.overview.ended - ended)
  }

  /**
   * Adds the rows of the current crawl to the tables.
   * @param end undefined if the crawler was killed
   * @param left the number of sessions that the crawl has seen end
   */
  #endCrawl(end?: Ended, left = 0): void {
    if (!this.#isCrawling) return
    this.#isCrawling = false
    this.sessions.settle()
    const { began, latest, up, joined } = this.sessions
    const {
      kind: _,
      gone,
      unsure,
      ...figures
    }: Ended = end ?? { kind: 'end', status: 'interrupted', up }
    const { crawl } = this.overview
    const row: CrawlRow = {
      ...figures,
      crawl,
      time: iso(began),
      tookMs: latest - began,
      joined,
      left
    }
    this.overview.addCrawl(row, this.sessions.gaps)
    const { time, tookMs, status, unreachable, unknown, stale, agents = [] } = row
    this.#addRows('crawls.csv', [
      [crawl, time, tookMs / 1_000, status, row.up, unreachable, unknown, stale, joined, left]
    ])
    this.#addRows(
      'agents.csv',
      agents.map(([agent, nodes]) => [crawl, time, plainAgent(agent), nodes])
    )
  }

  #addRows(table: Table, rows: Parameters<typeof tableOf>[0]): void {
    const text = (this.#unwritten.get(table) ?? '') + tableOf(rows)
    this.#unwritten.set(table, text)
    if (text.length > BUFFERED_CHARACTERS) this.#flush()
  }

  #flush(): void {
    for (const [table, text] of this.#unwritten)
      writing(this.#folder, () => appendFileSync(join(this.#folder, table), text))
    this.#unwritten.clear()
  }
}

/**
 * The row of sessions.csv. An open session has no end, so that a replay of the trace keeps its node
 * online. A lost session gets its last answer as its end, because it would otherwise last for ever.
 */
function rowOf({ node, start, end, state, isStartKnown }: Session): (string | number)[] {
  return [
    node,
    iso(start),
    state === 'open' ? '' : iso(end),
    state,
    (end - start) / 1_000,
    String(isStartKnown)
  ]
}

export function iso(ms: number): string {
  return new Date(ms).toISOString()
}

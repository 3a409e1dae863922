// Builds the answer to a full scrape, a request for the counts of peers of all torrents (BEP 48).
// The answer has 70 bytes for each torrent, so it is built in steps, and all clients share one
// copy.
import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import type { Rules } from '../policy/rules.ts'
import { HASH_BYTES } from '../swarms.ts'
import type { SwarmTable } from '../table/swarm-table.ts'
import { FULL_SCRAPE_REUSE, MIN_SECONDS } from './limits.ts'

interface AllSwarms {
  readonly plain: Buffer
  readonly gzipped: Buffer
}

/** Swarms that are handled before other requests may run. */
const STEP = 10_000

export class FullScrape {
  readonly #table: SwarmTable
  readonly #rules: Rules
  #answer: Promise<AllSwarms> | undefined

  constructor(table: SwarmTable, rules: Rules) {
    this.#table = table
    this.#rules = rules
  }

  /**
   * The answer. A large one is reused for a while (FULL_SCRAPE_REUSE), and a small one only while
   * it is being built.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE
   */
  answer(): Promise<AllSwarms> {
    if (this.#answer !== undefined) return this.#answer
    const answer = this.#build()
    const drop = () => {
      if (this.#answer === answer) this.forget()
    }
    answer.then(
      ({ plain }) =>
        plain.length < FULL_SCRAPE_REUSE.bytes
          ? drop()
          : setTimeout(drop, FULL_SCRAPE_REUSE.ms).unref(),
      drop
    )
    this.#answer = answer
    return answer
  }

  forget(): void {
    this.#answer = undefined
  }

  async #build(): Promise<AllSwarms> {
    await this.#table.catchUp()
    const { index } = this.#table
    // Bencode sorts its keys. Grouped by their first byte, they can be sorted in steps.
    const groups = Array.from({ length: 256 }, (): string[] => [])
    let count = 0
    for (let swarm = index.after(0); swarm !== 0; swarm = index.after(swarm)) {
      const infoHash = index.bytes.subarray(swarm, swarm + HASH_BYTES)
      const { seeds, completed, leechers } = index.countsOf(swarm)
      const counts = `d8:completei${seeds}e10:downloadedi${completed}e10:incompletei${leechers}ee`
      if (this.#rules.admits(infoHash))
        groups[infoHash[0]!]!.push(`20:${infoHash.toString('latin1')}${counts}`)
      if (++count % STEP === 0) await setImmediate()
    }
    const parts = [Buffer.from('d5:filesd')]
    for (const group of groups) {
      // A swarm that ended and began again meanwhile may have been visited twice. An entry begins
      // with `20:` and the info-hash.
      const distinct = group
        .sort()
        .filter((entry, at) => !group[at - 1]?.startsWith(entry.slice(0, 3 + HASH_BYTES)))
      parts.push(Buffer.from(distinct.join(''), 'latin1'))
      if (count >= STEP) await setImmediate()
    }
    const plain = Buffer.concat([
      ...parts,
      Buffer.from(`e5:flagsd20:min_request_intervali${MIN_SECONDS}eee`)
    ])
    return { plain, gzipped: await promisify(gzip)(plain, { level: 1 }) }
  }
}

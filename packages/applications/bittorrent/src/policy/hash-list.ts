// Parses lists of info-hashes. The format is that of opentracker's access lists: a line begins with
// 40 hex digits, and the rest is a comment. Unlike opentracker, this reports other lines, because a
// hash that lost a digit would silently stay allowed or denied.
import { ModelError } from '@halley/model'

/** The most info-hashes in a list. Its shards then have 940 KB each (shared-list.ts). */
const MAX_HASHES = 2_000_000
const LINE_CHARACTERS = 1024 * 1024

/** A hash of version 2 has 64 digits, of which clients announce the first 40 (BEP 52). */
const HASH = /^["']?([\da-f]{40})(?:[\da-f]{24})?(?![\da-f])/i
/**
 * The hash in a magnet link: `xt=urn:btih:HASH` for version 1, and `xt=urn:btmh:1220HASH` for
 * version 2. The link may be escaped for a URL or for HTML.
 */
const MAGNET = /(?:[?&]|&amp;)xt(?:\.\d+)?=urn(?::|%3A)(?:btih(?::|%3A)|btmh(?::|%3A)1220)(\w+)/gi
const BASE32 = 'abcdefghijklmnopqrstuvwxyz234567'

/** Collects the info-hashes of a list, line by line. */
export class HashList {
  /** Lines that were skipped as invalid. */
  skipped = 0
  readonly #skipsInvalid: boolean
  #bytes = Buffer.alloc(1_280)
  #length = 0
  #lines = 0

  constructor({ skipsInvalid = false } = {}) {
    this.#skipsInvalid = skipsInvalid
  }

  /** The hashes, 20 bytes each. */
  get bytes(): Buffer {
    return this.#bytes.subarray(0, this.#length)
  }

  /** @throws ModelError REQUEST_INVALID */
  add(text: string): void {
    const line = ++this.#lines
    if (text.length > LINE_CHARACTERS)
      throw new ModelError('REQUEST_INVALID', `line ${line} is longer than 1 MiB`, { line })
    const content = text.trim()
    if (content === '' || /^(?:[#;]|\/\/)/.test(content)) return
    const hashes = hashesIn(content)
    if (hashes.length === 0 && this.#skipsInvalid) this.skipped++
    else if (hashes.length === 0) {
      const shown = JSON.stringify(content.slice(0, 70))
      const message = `line ${line} does not begin with an info-hash of 40 hex digits, or a magnet link: ${shown}`
      throw new ModelError('REQUEST_INVALID', message, { line })
    }
    for (const hex of hashes) {
      if (this.#length === 20 * MAX_HASHES)
        throw new ModelError('REQUEST_INVALID', `a list has at most ${MAX_HASHES} info-hashes`, {
          line
        })
      if (this.#length === this.#bytes.length)
        this.#bytes = Buffer.concat([this.#bytes], 2 * this.#length)
      this.#length += this.#bytes.write(hex, this.#length, 'hex')
    }
  }
}

/** The info-hashes in a line, in hex. The magnet link of a hybrid torrent (BEP 52) has two. */
function hashesIn(line: string): string[] {
  if (!/^["']?magnet:/i.test(line)) return HASH.exec(line)?.slice(1) ?? []
  const [link = ''] = line.split(/\s/, 1)
  return [...link.matchAll(MAGNET)].flatMap(([, text = '']) =>
    /^[a-z2-7]{32}$/i.test(text) ? fromBase32(text) : (HASH.exec(text)?.[1] ?? [])
  )
}

function fromBase32(text: string): string {
  const value = [...text.toLowerCase()].reduce(
    (sum, digit) => sum * 32n + BigInt(BASE32.indexOf(digit)),
    0n
  )
  return value.toString(16).padStart(40, '0')
}

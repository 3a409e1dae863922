// A BitTorrent client at a machine, with a torrent and folders of its own.
import type { ChildProcess } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ForeignClient, LOG, type Start } from './clients.ts'
import type { Torrent } from './torrent.ts'

export const CLIENT_PORT = 7_001
/** How many characters of a failed client's output are shown. */
const SHOWN = 1_000

export class Download implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'halley-interop-'))
  readonly #content: Buffer
  readonly #saved: string
  readonly #log: string
  readonly #process: ChildProcess

  /** @param isSeed whether the client has the file already */
  constructor(
    client: ForeignClient,
    { name, file, content, infoHash }: Torrent,
    place: Pick<Start, 'machine' | 'gateway' | 'gateways'>,
    isSeed = false
  ) {
    const [torrent, downloads, own] = [
      this.#path('file.torrent'),
      this.#path('downloads'),
      this.#path('own')
    ]
    for (const path of [downloads, own]) mkdirSync(path)
    writeFileSync(torrent, file)
    this.#content = content
    this.#saved = join(downloads, name)
    this.#log = join(own, LOG)
    if (isSeed) writeFileSync(this.#saved, content)
    this.#process = client.start({ ...place, torrent, downloads, own, infoHash, port: CLIENT_PORT })
  }

  get isRunning(): boolean {
    return this.#process.exitCode === null
  }

  get hasFile(): boolean {
    return existsSync(this.#saved) && readFileSync(this.#saved).equals(this.#content)
  }

  /** The end of the client's output. */
  get printed(): string {
    return readFileSync(this.#log, 'utf8').slice(-SHOWN)
  }

  [Symbol.dispose](): void {
    if (this.#process.pid !== undefined && this.isRunning)
      process.kill(-this.#process.pid, 'SIGKILL')
    // The client may write for a moment after it was killed.
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 10 })
  }

  #path(name: string): string {
    return join(this.#folder, name)
  }
}

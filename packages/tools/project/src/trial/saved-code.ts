// For `halley dev` and `halley try --watch`: watches the source files of an object, and reads the
// code again each time one is saved.
import { type FSWatcher, watch } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { asResult, CliError, isStream, readCode, resolveLinks } from '@halley/cli-kit'

/**
 * Editors write a file in several steps. This many milliseconds after the first one, the file is
 * complete.
 */
const SETTLED_MS = 30

/**
 * Yields the code, and yields it again whenever it has changed. If the file cannot be read or
 * compiled, the error is yielded instead, because the next version may be right.
 * @param end stops watching. Default: never
 * @throws CliError if the file cannot be read at the beginning
 */
export async function* savedCode(
  file: string,
  end?: AbortSignal
): AsyncGenerator<string | CliError, void> {
  const first = await readCode(file).catch(asResult)
  if (first instanceof CliError && first.code !== 'CODE_INVALID') throw first
  const saves = new Saves(end)
  try {
    // A pipe has only one version, which `readCode` keeps.
    saves.watch((await isStream(file)) ? file : await resolveLinks(file))
    let last: string | undefined
    while (end?.aborted !== true) {
      const version = await readCode(file, (path) => saves.watch(path)).catch(asResult)
      const shown = version instanceof CliError ? version.message : version
      saves.ofAnyFile = version instanceof CliError
      if (shown !== last) yield version
      last = shown
      await saves.next()
    }
  } finally {
    saves.end()
  }
}

/**
 * Waits for saves of a set of files. It watches their folders, because editors replace a file by a
 * new one.
 */
export class Saves {
  /**
   * If true, a change of any file in the watched folders counts as a save. Callers set this after
   * an error, because a failed import may name a file that is yet to be created.
   */
  ofAnyFile = false
  readonly #files = new Set<string>()
  readonly #watchers = new Map<string, FSWatcher>()
  #saved = Promise.withResolvers<void>()

  constructor(end?: AbortSignal) {
    end?.addEventListener('abort', () => this.#saved.resolve())
  }

  watch(file: string): void {
    const folder = dirname(resolve(file))
    this.#files.add(resolve(file))
    if (this.#watchers.has(folder)) return
    const watcher = watch(folder, (_, name) => {
      if (name === null || this.ofAnyFile || this.#files.has(join(folder, name)))
        this.#saved.resolve()
    })
    watcher.on('error', (error) => this.#saved.reject(lost(file, error)))
    this.#watchers.set(folder, watcher)
  }

  /**
   * Resolves when a file is saved, or at the end. Resolves at once if one was saved since the last
   * call.
   */
  async next(): Promise<void> {
    await this.#saved.promise
    await setTimeout(SETTLED_MS)
    this.#saved = Promise.withResolvers()
  }

  end(): void {
    for (const watcher of this.#watchers.values()) watcher.close()
  }
}

function lost(file: string, error: Error): CliError {
  const message = `${file} can no longer be watched: ${error.message}`
  return new CliError('FILE_UNREADABLE', message, { file }, error)
}

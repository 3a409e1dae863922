// Watches a file with the code of an object, and reads it each time it is saved.
import { watch } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { CliError } from '../errors.ts'
import { readCode } from '../files.ts'
import { isStream, resolveLinks } from '../streams.ts'

/** Editors write a file in several steps. This many milliseconds after the first one, the file is complete. */
const SETTLED_MS = 30

/**
 * Yields the code, and yields it again whenever it has changed. If the file cannot be read or compiled, the error is yielded instead,
 * because the next version may be right.
 * @param end stops watching. Default: never
 * @throws CliError if the file cannot be read at the beginning
 */
export async function* savedCode(file: string, end?: AbortSignal): AsyncGenerator<string | CliError, void> {
  const first = await readCode(file).catch(asResult)
  if (first instanceof CliError && first.code !== 'CODE_INVALID') throw first
  // A pipe has only one version, which `readCode` keeps.
  const saves = savesOf((await isStream(file)) ? file : await resolveLinks(file), end)
  try {
    let last: string | undefined
    while (end?.aborted !== true) {
      const version = await readCode(file).catch(asResult)
      const shown = version instanceof CliError ? version.message : version
      if (shown !== last) yield version
      last = shown
      await saves.next()
      await setTimeout(SETTLED_MS)
    }
  } finally {
    saves.end()
  }
}

interface Saves {
  /** Resolves when the file is saved, or at the end. Resolves at once if it was saved since the last call. */
  next(): Promise<void>
  end(): void
}

// The folder is watched, not the file, because editors replace the file by a new one.
function savesOf(file: string, end?: AbortSignal): Saves {
  let saved = Promise.withResolvers<void>()
  end?.addEventListener('abort', () => saved.resolve())
  const watcher = watch(dirname(resolve(file)), (_, name) => {
    if (name === null || name === basename(file)) saved.resolve()
  })
  watcher.on('error', (error) => saved.reject(lost(file, error)))
  return {
    next: async () => {
      await saved.promise
      saved = Promise.withResolvers()
    },
    end: () => watcher.close()
  }
}

function lost(file: string, error: Error): CliError {
  return new CliError(
    'FILE_UNREADABLE',
    `${file} can no longer be watched: ${error.message}`,
    { file },
    error
  )
}

function asResult(error: unknown): CliError {
  if (error instanceof CliError) return error
  throw error
}

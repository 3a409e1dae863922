// Compiles the file of a user's protocol, in JavaScript or TypeScript, together with all that it
// imports besides `halley-dht/lab`.
import { statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname } from 'node:path'
import { FILE_BYTES, FileTooLarge, readWholeSync } from '@halley/clock/files'
import type { BuildFailure, BuildOptions } from 'esbuild'

export interface Compiled {
  /** CommonJS. */
  readonly code: string
  readonly map: string
}

/**
 * The compiled protocols of the experiment that this thread runs, by path. They are compiled once
 * at its start, because the user may edit the files while it runs.
 */
let pinned: ReadonlyMap<string, Compiled> = new Map()

export function pinProtocols(compiled: ReadonlyMap<string, Compiled>): void {
  pinned = compiled
}

/** @throws an error that names the file and line */
export function compiledProtocol(path: string): Compiled {
  const known = pinned.get(path)
  if (known !== undefined) return known
  const [map, code] = build(path, {
    format: 'cjs',
    sourcemap: 'external',
    sourcesContent: false
  }).outputFiles
  return { code: code?.text as string, map: map?.text as string }
}

/** The protocol as one file that runs anywhere: the file itself, unless it imports others. */
export function portableProtocol(path: string): Uint8Array {
  const { outputFiles, metafile } = build(path, { format: 'esm' })
  return Object.keys(metafile.inputs).length === 1
    ? readWholeSync(path)
    : (outputFiles[0]?.contents as Uint8Array)
}

function build(
  path: string,
  options: Pick<BuildOptions, 'format' | 'sourcemap' | 'sourcesContent'>
) {
  const found = statSync(path, { throwIfNoEntry: false })
  if (found?.isFile() !== true) throw new Error(`there is no file ${path}`)
  if (found.size > FILE_BYTES) throw new FileTooLarge(path, FILE_BYTES)
  // Only experiments with such a file pay for loading the compiler.
  const { buildSync } = createRequire(import.meta.url)('esbuild') as typeof import('esbuild')
  try {
    const built = buildSync({
      ...options,
      entryPoints: [path],
      absWorkingDir: dirname(path),
      outfile: 'compiled.js',
      write: false,
      metafile: true,
      bundle: true,
      platform: 'node',
      target: 'node26',
      external: ['halley-dht/lab'],
      // A tsconfig.json nearby must not change the results.
      tsconfigRaw: {},
      logLevel: 'silent'
    })
    // esbuild reads the imports in its own process, so their sizes are checked afterwards. That is
    // early enough: its output has not yet been decoded as text in this process.
    for (const [file, { bytes }] of Object.entries(built.metafile.inputs))
      if (bytes > FILE_BYTES) throw new FileTooLarge(file, FILE_BYTES)
    return built
  } catch (error) {
    const [first] = (error as Partial<BuildFailure>).errors ?? []
    if (first === undefined) throw error
    const { file = basename(path), line = 1, lineText = '' } = first.location ?? {}
    const why = lineText.includes('\0')
      ? 'the file is not text in UTF-8: save it as UTF-8'
      : first.text
    throw new Error(`${file}:${line}: ${why}`, { cause: error })
  }
}

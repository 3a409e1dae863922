// Handles the files that an experiment names, such as latency matrices and programs. A result
// folder (folder.ts) has copies of them in `data`, and its experiment.yaml refers to the copies, so
// that the experiment can be run again anywhere.

import { mkdir, rm, rmdir, writeFile } from 'node:fs/promises'
import { basename, isAbsolute, join, resolve } from 'node:path'
import { readWhole } from '@halley/clock/files'
import { sha256 } from '@halley/model'
import { isMap, isScalar, type ParsedNode, parseDocument } from 'yaml'
import { LabError } from '../errors.ts'
import type { Experiment, ExperimentRun } from '../experiment/read.ts'
import type { Settings } from '../experiment/settings.ts'
import { portableProgram } from '../objects/program.ts'
import { DATA_BYTES } from '../overlay/data-text.ts'
import { portableProtocol } from '../protocols/compile.ts'

interface Copy {
  /** The file's path in the result folder. */
  readonly name: string
  readonly content: Uint8Array
  readonly hash: string
}

/**
 * The copies, by the paths of the originals. The key type is `unknown`, so that any value of a
 * setting can be looked up.
 */
export type Data = ReadonlyMap<unknown, Copy>

const FOLDER = 'data'

/** @throws LabError DATA_UNREADABLE */
export async function readData(runs: readonly ExperimentRun[]): Promise<Data> {
  const data = new Map<unknown, Copy>()
  for (const path of new Set(runs.flatMap(({ settings }) => filesOf(settings)))) {
    const content = await contentOf(path, runs)
    // Some file systems ignore the case of names.
    const taken = new Set([...data.values()].map(({ name }) => name.toLowerCase()))
    let name = `${FOLDER}/${basename(path)}`
    for (let count = 1; taken.has(name.toLowerCase()); count++)
      name = `${FOLDER}/${count}-${basename(path)}`
    data.set(path, { name, content, hash: sha256(content) })
  }
  return data
}

async function contentOf(path: string, runs: readonly ExperimentRun[]): Promise<Uint8Array> {
  try {
    if (runs.some(({ settings }) => settings.overlay.protocol === path))
      return portableProtocol(path)
    return await (runs.some(({ settings }) => settings.program === path)
      ? portableProgram(path)
      : readWhole(path, DATA_BYTES))
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const why = code === 'ENOENT' ? 'there is no such file' : message
    throw new LabError('DATA_UNREADABLE', `cannot read ${path}: ${why}`, { file: path }, error)
  }
}

/**
 * The files that the settings name. The experiment's reader has made their paths absolute, and no
 * other value looks like one, except a phase's `name`.
 */
function filesOf(settings: Settings): string[] {
  const found: string[] = []
  JSON.stringify(settings, (name, value) => {
    if (name !== 'name' && typeof value === 'string' && isAbsolute(value)) found.push(value)
    return value
  })
  return found
}

/** The settings with the paths of the copies. */
export function withCopies(settings: Settings, data: Data): Settings {
  return JSON.parse(JSON.stringify(settings, (_, value) => data.get(value)?.name ?? value))
}

export async function writeData(folder: string, data: Data): Promise<void> {
  if (data.size > 0) await mkdir(join(folder, FOLDER), { recursive: true })
  // An experiment may have been started from its own result folder.
  for (const [path, { name, content }] of data)
    if (resolve(folder, name) !== path) await writeFile(join(folder, name), content)
}

/** Removes the copies of earlier results, unless this experiment reads them. Other files stay. */
export async function removeOldData(
  folder: string,
  names: readonly string[],
  data: Data
): Promise<void> {
  // Only the base names are used, because somebody else may have written the manifest.
  const paths = names.map((name) => resolve(folder, FOLDER, basename(name)))
  for (const path of paths) if (!data.has(path)) await rm(path, { force: true })
  await rmdir(join(folder, FOLDER)).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT' && error.code !== 'ENOTEMPTY') throw error
  })
}

/**
 * The experiment's text as it is saved in the result folder, where it must run without the original
 * files. The section `files` is set to point to the copies, and a title is added, because the
 * default title depends on the file's name. The paths in the settings stay as they are, because
 * variants are named after them.
 */
export function standalone(
  text: string,
  { title, files = new Map() }: Experiment,
  data: Data
): string {
  const { contents } = parseDocument(text)
  if (!isMap<ParsedNode, ParsedNode | null>(contents)) return text
  const section = (name: string) =>
    contents.items.find(({ key }) => isScalar(key) && key.value === name)
  const copies = [...files].flatMap(([written, path]) =>
    data.has(path) ? [[written, data.get(path)?.name]] : []
  )
  // The text is edited in place, so that comments and layout stay. New sections go before the
  // first, and an old `files` is replaced.
  const newFiles = `files: ${JSON.stringify(Object.fromEntries(copies))}`
  const first = contents.items[0]?.key.range[0] ?? contents.range[0] + 1
  const oldFiles = section('files')
  const added = [
    ...(section('title') === undefined ? [`title: ${JSON.stringify(title)}`] : []),
    ...(oldFiles === undefined && copies.length > 0 ? [newFiles] : [])
  ]
  const indent = / *$/.exec(text.slice(0, first))?.[0]
  const lines = added.map((line) => line + (contents.flow ? ', ' : `\n${indent}`)).join('')
  const [from, to] = [oldFiles?.key.range[0], oldFiles?.value?.range[1]]
  const rest =
    from === undefined
      ? text.slice(first)
      : text.slice(first, from) +
        newFiles +
        (text.slice(from, to).endsWith('\n') ? '\n' : '') +
        text.slice(to)
  return text.slice(0, first) + lines + rest
}

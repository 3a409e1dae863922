// halley restore FOLDER [KEYS]: restores the objects of a backup, or those with the given keys, to a running network. To restore a whole
// node, start it on its copy instead.
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Command } from 'commander'
import { keysArgument } from '../arguments.ts'
import { CliError } from '../errors.ts'
import type { Remark, SendToStore } from '../exports/sends.ts'
import { example } from '../options.ts'
import {
  type ObjectToStore,
  type Selection,
  type StoreOptions,
  storeObjects,
  withStoreOptions
} from '../store-objects.ts'
import type { Terminal } from '../terminal.ts'
import { hasDatabase, isUnfinished, markerOf, readCut, readNeeded, TOO_FEW } from './backup.ts'

export function addRestore(program: Command, terminal: Terminal): void {
  const command = program
    .command('restore')
    .description('Restore all or some objects of a backup, replacing existing ones.')
    .argument('<folder>', 'folder that halley backup has written, or a data folder that no node uses')
    .argument('[keys...]', 'only these objects', keysArgument)
    .action(async (folder: string, keys: readonly string[] = [], options: StoreOptions) => {
      const folders = await copiesIn(folder)
      const selection = { keys, ordered: options.ordered }
      const objects = readObjects(folders, await readCut(folder), await readNeeded(folder), selection)
      await storeObjects(objects, { ...options, keys }, terminal)
    })
  example(withStoreOptions(command), 'halley restore monday', 'halley restore monday greeting colour')
}

/** The data folders in a backup. */
async function copiesIn(folder: string): Promise<readonly string[]> {
  if (hasDatabase(folder)) return [folder]
  const names = await readdir(folder).catch((error: Error) => {
    throw new CliError('FILE_UNREADABLE', `cannot read ${folder}: ${error.message}`, { file: folder }, error)
  })
  const paths = names.map((name) => join(folder, name))
  const broken = paths.find(isUnfinished)
  if (broken !== undefined) {
    const message = `the backup was interrupted in ${broken}; finish it with halley backup --resume, or remove that folder`
    throw new CliError('FILE_INVALID', message, { file: broken })
  }
  const marker = markerOf(folder)
  if (paths.includes(marker)) {
    const message = `the backup lacks nodes, so it may lack objects; finish it with halley backup --resume, or remove ${marker} to restore what is there`
    throw new CliError('FILE_INVALID', message, { file: marker })
  }
  const copies = paths.filter(hasDatabase)
  if (copies.length > 0) return copies
  throw new CliError('FILE_UNREADABLE', `there is no backup in ${folder}`, { file: folder })
}

async function* readObjects(
  folders: readonly string[],
  cut: string | undefined,
  needed: number,
  { keys, ordered }: Selection
): AsyncGenerator<ObjectToStore | SendToStore | Remark> {
  // Loaded only here, because other commands need no database.
  const { exportLine, readCopies, readSends, surveyCopies } = await import('halley')
  const missing = new Set(keys)
  async function* selected() {
    for await (const object of readCopies(folders, keys, cut)) if (!ordered || object.ordered) yield object
  }
  if (keys.length > 0) for await (const { key } of selected()) missing.delete(key)
  const [absent] = missing
  if (absent !== undefined)
    throw new CliError('KEY_ABSENT', `the backup has no object ${absent}`, { key: absent })
  if (folders.length < needed && keys.length === 0 && !ordered) yield { flaw: TOO_FEW }
  for await (const { flaws, ...source } of surveyCopies(folders, cut)) {
    yield { source }
    if (keys.length === 0) yield* flaws.map((flaw) => ({ flaw }))
  }
  for await (const object of selected()) yield { key: object.key, object: exportLine(object) }
  for await (const { sends = [], flaw } of readSends(folders, cut)) {
    for (const send of sends) if (keys.length === 0 || keys.includes(send.from)) yield { send }
    if (flaw !== undefined && keys.length === 0) yield { flaw }
  }
}

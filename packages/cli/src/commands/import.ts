// halley import FILE [KEYS]: restores all objects of an export, or those with the given keys. A regular file is read twice, so that nothing
// is written if it has an error. A pipe is imported as it arrives, and an error ends the import there.
import type { Command } from 'commander'
import { keysArgument } from '../arguments.ts'
import { readExport } from '../exports/read.ts'
import { example } from '../options.ts'
import { printable } from '../print.ts'
import { type Selection, type StoreOptions, storeObjects, withStoreOptions } from '../store-objects.ts'
import { isStream } from '../streams.ts'
import type { Terminal } from '../terminal.ts'

export function addImport(program: Command, terminal: Terminal): void {
  const command = program
    .command('import')
    .description('Restore all or some objects of an export, replacing existing ones.')
    .argument('<file>', 'file that halley export has written; - is the standard input')
    .argument('[keys...]', 'only these objects', keysArgument)
    .action(async (file: string, keys: readonly string[] = [], options: StoreOptions) => {
      const selection = { keys, ordered: options.ordered }
      if (!(await isStream(file))) await checkFile(file, selection)
      const warn = (text: string) => terminal.err(printable(`halley: ${text}`))
      await storeObjects(readExport(file, selection, warn), { ...options, keys }, terminal)
    })
  example(
    withStoreOptions(command),
    'halley import monday.jsonl',
    'halley import monday.jsonl greeting colour --if-absent',
    'gunzip < monday.jsonl.gz | halley import -'
  )
}

async function checkFile(file: string, selection: Selection): Promise<void> {
  for await (const _ of readExport(file, selection, () => {})) {
    // This first pass only validates the file.
  }
}

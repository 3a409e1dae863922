// halley import FILE [KEYS]: restores all objects of an export, or those with the given keys. A
// regular file is checked first, so that nothing is written if it has an error. A pipe is imported
// as it arrives, and an error ends the import there.

import { type Command, isStream, keysArgument, Retries, type Terminal } from '@halley/cli-kit'
import {
  Contents,
  checkImport,
  deployedClasses,
  noticingMistakes,
  notingCancelled,
  prepareInstances,
  Review,
  readExport,
  type SaveOptions,
  type Selection,
  type StoreOptions,
  storeObjects,
  upgradingAgain,
  WrittenKeys,
  withSaveOptions,
  withStoreOptions
} from '@halley/exports'

export function addImport(program: Command, terminal: Terminal): void {
  const command = program
    .command('import')
    .description(
      'Restore objects from an export. Existing objects with the same keys are replaced.'
    )
    .argument('<file>', 'file written by halley export, or - for standard input')
    .argument(
      '[keys...]',
      'keys of the objects to restore; by default, all are restored',
      keysArgument
    )
    .action(
      async (file: string, keys: readonly string[] = [], options: StoreOptions & SaveOptions) => {
        const selection = { keys, ordered: options.ordered }
        const read = (part: Selection = selection) => readExport(file, part, () => {})
        // What a first pass finds in the file. Undefined for a pipe, which can be read only once.
        const contents = (await isStream(file)) ? undefined : new Contents()
        const warn = (text: string) => terminal.err(`halley: ${text}`)
        const retries = new Retries(options, terminal)
        if (contents)
          await checkImport(contents.adding(read()), contents, retries, { ...options, keys })
        // The code that the cluster lacks for the imported instances is stored only after the save.
        const addClasses =
          contents && (await prepareInstances(read, selection, contents, retries, warn))
        if (contents?.hashes.size && !options.json)
          for (const { name } of await upgradingAgain(
            contents,
            await deployedClasses(retries),
            retries
          ))
            warn(
              `the present onUpgrade of ${name} runs on the imported instances; "halley restore" brings back their code, too`
            )
        // The objects that the import replaces are saved first, for `halley undo`.
        const scope = { classes: [], keys: contents?.keys ?? ('unknown' as const) }
        const written = new WrittenKeys('import', scope, options, terminal)
        const save = await written.begin()
        const review = new Review({ ...options, keys }, terminal, save !== undefined)
        if (contents) await review.checkFile(read, contents)
        await addClasses?.()
        const lines = noticingMistakes(readExport(file, selection, warn), retries, warn)
        // A resumed import may have to store its ordered objects again. It saves them first.
        const resumption = {
          hasTimers: contents?.hasTimers ?? true,
          beforeRepeat: options.ifAbsent ? undefined : () => written.save()
        }
        // A pipe had no first pass, so it is reviewed as it arrives.
        const noted = contents ? lines : written.listing(review.checkingPipe(lines))
        await notingCancelled(save, options, terminal, () =>
          written.noting((onOutcome) =>
            storeObjects(noted, { ...options, keys, onOutcome }, terminal, resumption)
          )
        )
        await review.finish()
      }
    )
  withSaveOptions(withStoreOptions(command)).examples(
    'halley import monday.jsonl',
    'halley import monday.jsonl greeting colour --if-absent',
    'gunzip < monday.jsonl.gz | halley import -'
  )
}

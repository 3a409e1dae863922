// halley import FILE [KEYS]: restores all objects of an export, or those with the given keys. A
// regular file is checked first, so that nothing is written if it has an error. A pipe is imported
// as it arrives, and an error ends the import there.

import { type Command, isStream, keysArgument, Retries, type Terminal } from '@halley/cli-kit'
import {
  Contents,
  checkImport,
  deployedClasses,
  isReserved,
  type Line,
  markedKeyOf,
  noticingMistakes,
  notingCancelled,
  notingWritten,
  prepareInstances,
  Review,
  readExport,
  type Save,
  type SaveOptions,
  type Selection,
  type StoreOptions,
  saveFirst,
  scopeToSave,
  storeObjects,
  upgradingAgain,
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
        // The objects that the import replaces are saved first, for `halley undo`. A resumed import
        // has its save already, except with --if-absent, where that lists only the keys added so
        // far.
        const isSaved = options.after === undefined || options.ifAbsent
        const scope = { classes: [], keys: contents?.keys ?? ('unknown' as const) }
        let save: Save | undefined
        const saveNow = async () => {
          save = await saveFirst('import', scopeToSave(scope, options), options, terminal)
        }
        if (isSaved) await saveNow()
        const review = new Review({ ...options, keys }, terminal, save !== undefined)
        if (contents) await review.checkFile(read, contents)
        await addClasses?.()
        const lines = noticingMistakes(readExport(file, selection, warn), retries, warn)
        // A resumed import may have to store its ordered objects again. It saves them first.
        const resumption = {
          hasTimers: contents?.hasTimers ?? true,
          beforeRepeat: options.ifAbsent ? undefined : saveNow
        }
        // A pipe had no first pass, so it is reviewed as it arrives, and its keys are added to the
        // save. With --if-absent, `notingWritten` adds only those that were stored.
        const noted = contents
          ? lines
          : noting(review.checkingPipe(lines), () => (options.ifAbsent ? undefined : save))
        await notingCancelled(save, options, terminal, () =>
          notingWritten(save, options, (onOutcome) =>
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

/**
 * Adds the key of each imported object to the save for `halley undo`. The keys in a pipe are known
 * only as they arrive.
 */
async function* noting(
  lines: AsyncIterable<Line>,
  save: () => Save | undefined
): AsyncGenerator<Line> {
  for await (const line of lines) {
    if ('object' in line && !isReserved(markedKeyOf(line.object)))
      save()?.noteKeys([markedKeyOf(line.object)])
    yield line
  }
}

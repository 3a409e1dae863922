// halley restore FOLDER [KEYS]: restores the objects of a backup, or those with the given keys, to
// a running network. To restore a whole node, start it on its copy instead.
import { statSync } from 'node:fs'
import {
  CliError,
  type Command,
  classArgument,
  eachArgument,
  keysArgument,
  parseLazily,
  printWarning,
  Retries,
  type Terminal
} from '@halley/cli-kit'
import {
  type BringBackOptions,
  bringBack,
  bringBackCode,
  Contents,
  checkImport,
  deployedClasses,
  type Line,
  noticingMistakes,
  notingCancelled,
  prepareInstances,
  type Read,
  Review,
  readExport,
  renumbered,
  type Selection,
  type StoreOptions,
  showCode,
  storeObjects,
  targetsOf,
  upgradingAgain,
  WrittenKeys,
  withQuestion,
  withSaveOptions,
  withStoreOptions
} from '@halley/exports'
import { type Backup, hasDraft, readBackup } from '../backup/folder.ts'
import { fingerprintOf, TOO_FEW } from '../backup/survey.ts'

interface RestoreCommand extends StoreOptions, BringBackOptions {
  readonly class?: readonly string[]
  readonly keepCode?: boolean
}

export function addRestore(program: Command, terminal: Terminal): void {
  const command = program
    .command('restore')
    .description(
      'Restore objects from a backup. Existing objects with the same keys are replaced. If a class was deployed with an onUpgrade after the backup, its earlier code is restored too.'
    )
    .argument(
      '<folder>',
      'folder written by halley backup, data folder of a stopped node, scheduled backup file, or export file'
    )
    .argument(
      '[keys...]',
      'keys of the objects to restore; by default, all are restored',
      keysArgument
    )
    .option(
      '--class <name>',
      'restore only this class and its code, and delete the instances created since the backup; repeatable',
      eachArgument(classArgument)
    )
    .option(
      '--keep-code',
      'keep the current code of each class, and run its onUpgrade on the restored instances'
    )
    .action(async (backup: string, keys: readonly string[] = [], options: RestoreCommand) => {
      const read = readerOf(backup)
      if (hasDraft(backup))
        printWarning(
          terminal,
          options,
          `a later backup to ${backup} is unfinished, so this restores the one before it`
        )
      if (options.class === undefined) {
        command.refuseFlags(['dryRun', 'all', 'force'], 'needs --class')
        return restore(command, read, { ...options, keys }, terminal)
      }
      if (keys.length > 0) command.error('error: name either keys or --class')
      command.refuseFlags(
        ['keepCode', 'ifAbsent', 'after', 'ordered'],
        'cannot be used with --class'
      )
      const lines = () => read({ keys })
      const title = `This restores from ${backup}`
      await bringBack(
        command,
        { action: 'restore', title, lines, classes: options.class },
        options,
        terminal
      )
    })
  withSaveOptions(withQuestion(withStoreOptions(command), 'with --class: ')).examples(
    'halley restore monday',
    'halley restore monday --class wallet',
    'halley restore monday greeting colour'
  )
}

/**
 * Restores without --class. It checks everything, saves what it replaces, brings back the earlier
 * code of classes, and stores the objects.
 */
async function restore(
  command: Command,
  read: Read,
  options: RestoreCommand & Selection,
  terminal: Terminal
): Promise<void> {
  const retries = new Retries(options, terminal)
  const selection = { keys: options.keys, ordered: options.ordered }
  const readIntact: Read = (part) => untilDamage(read(part))
  const contents = new Contents()
  await checkImport(contents.adding(readIntact(selection)), contents, retries, options)
  const classes = async () => (contents.hashes.size === 0 ? [] : deployedClasses(retries))
  // `upgrading` are the classes that have got an onUpgrade since the backup, which would run on the
  // restored instances. So their earlier code is restored too. `earlier` are the same classes as
  // the backup has them.
  const upgrading = options.keepCode ? [] : await upgradingAgain(contents, await classes(), retries)
  const earlier = upgrading.flatMap(({ name }) => contents.classNamed(name) ?? [])
  // The earlier code cannot come back if the selection lacks the class, as when keys are named, or
  // with --if-absent, which replaces nothing.
  if (earlier.length < upgrading.length || (upgrading.length > 0 && options.ifAbsent)) {
    const names = upgrading.map(({ name }) => name).join()
    command.error(
      `error: nothing was changed, because the present onUpgrade of ${names} would run on the restored instances. Restore the whole class with ${upgrading.map(({ name }) => `--class ${name}`).join(' ')}, or roll it back first, or accept that with --keep-code`
    )
  }
  // Throws if the backup lacks some of that code.
  for (const { hash } of earlier.flatMap(targetsOf)) await contents.source(hash)
  const warn = (text: string) => terminal.err(`halley: ${text}`)
  const addClasses = await prepareInstances(readIntact, selection, contents, retries, warn)
  // The objects that the restore replaces are saved first, for `halley undo`.
  const scope = { classes: [], code: upgrading, keys: contents.keys }
  const written = new WrittenKeys('restore', scope, options, terminal)
  const saved = await written.begin()
  const review = new Review(options, terminal, saved !== undefined)
  await review.checkFile(readIntact, contents)
  await addClasses()
  await bringBackCode(earlier, contents, options, retries)
  for (const [at, view] of options.json ? [] : earlier.entries())
    terminal.out(`${view.name} has got an onUpgrade since, so ${showCode(view, upgrading[at])}`)
  const resumption = {
    hasTimers: contents.hasTimers,
    beforeRepeat: options.ifAbsent ? undefined : () => written.save()
  }
  const restored = renumbered(noticingMistakes(read(selection), retries, warn), await classes())
  await notingCancelled(saved, options, terminal, () =>
    written.noting((onOutcome) =>
      storeObjects(restored, { ...options, onOutcome }, terminal, resumption)
    )
  )
  await review.finish()
}

/**
 * Passes the lines on, and ignores the error for damaged objects, which a backup throws after its
 * last line. Only the pass that stores the objects reports that error, so the intact ones are
 * restored first.
 */
async function* untilDamage(lines: AsyncIterable<Line>): AsyncGenerator<Line> {
  try {
    yield* lines
  } catch (error) {
    if ((error as CliError).code !== 'CORRUPT_VALUE') throw error
  }
}

/** Returns a function that reads the backup from its start. A file is read as an export. */
function readerOf(path: string): Read {
  if (statSync(path, { throwIfNoEntry: false })?.isFile())
    return (selection) => readExport(path, selection, () => {})
  const backup = readBackup(path)
  const fingerprint = fingerprintOf(backup)
  const checkUnchanged = (): void => {
    if (fingerprintOf(backup) === fingerprint) return
    const message = `the backup in ${path} was replaced during the restore; restore again`
    throw new CliError('FILE_INVALID', message, { file: path })
  }
  return (selection) => readObjects(backup, selection, checkUnchanged)
}

/**
 * Yields a backup in the form of an export: its source and flaws, its objects, and its sends.
 * @param checkUnchanged throws if another backup has replaced this one. It is called each time
 *   before the copies are opened; while they are open, no backup replaces them
 */
async function* readObjects(
  { copies: folders, cut, needed }: Backup,
  { keys, ordered, prefix = '' }: Selection,
  checkUnchanged: () => void
): AsyncGenerator<Line> {
  // Loaded only here, because other commands need no database.
  const { exportLine, readCopies, readSends, surveyCopies } = await import('halley/internal')
  const missing = new Set(keys)
  const selected = () => {
    checkUnchanged()
    return readCopies(folders, keys, cut, ordered ? prefix : undefined)
  }
  if (keys.length > 0) for await (const { key } of selected()) missing.delete(key)
  const [absent] = missing
  if (absent !== undefined)
    throw new CliError('KEY_ABSENT', `the backup has no object ${absent}`, { key: absent })
  if (folders.length < needed && keys.length === 0 && !ordered) yield { flaw: TOO_FEW }
  checkUnchanged()
  for await (const { flaws, ...source } of surveyCopies(folders, cut)) {
    yield { source }
    if (keys.length === 0) yield* flaws.map((flaw) => ({ flaw }))
  }
  for await (const object of selected())
    yield { key: object.key, object: parseLazily(exportLine(object)) }
  checkUnchanged()
  for await (const { sends = [], flaw } of readSends(folders, cut)) {
    for (const send of sends) if (keys.length === 0 || keys.includes(send.from)) yield { send }
    if (flaw !== undefined && keys.length === 0) yield { flaw }
  }
}

// halley undo [SAVE]: takes back a deploy, a removal, an import or a restore. Each of these first
// writes a save, a file with the objects and code that it replaces, and this command restores that
// (packages/tools/exports/src/undo).

import { CliError, type Command, columns, grouped, Retries, type Terminal } from '@halley/cli-kit'
import {
  type BringBackOptions,
  bringBack,
  readExport,
  type Save,
  savesOf,
  withQuestion,
  withSaveOptions
} from '@halley/exports'

export function addUndo(program: Command, terminal: Terminal): void {
  const command = program
    .command('undo')
    .description(
      'Undo the last command that changed stored data in bulk. This can be a deploy with an onUpgrade, the removal of a class, an import or a restore. Code and objects return to the state that was saved just before that command.'
    )
    .argument(
      '[save]',
      'name of the saved state to restore, from --list (default: the latest that has not been undone)'
    )
    .option('--list', 'list the saved states of this cluster')
    .action(
      async (id: string | undefined, options: BringBackOptions & { readonly list?: boolean }) => {
        const saves = await savesOf(options, new Retries(options, terminal))
        if (options.list)
          return terminal.out(options.json ? JSON.stringify({ saves }) : show(saves, options.saves))
        // Repeating the command goes back further, instead of undoing the undo.
        const save = saves.find(({ id: name, about }) =>
          id === undefined ? about.action !== 'undo' && !about.isUndone : name === id
        )
        if (save === undefined) {
          const message = `${options.saves} has no save ${id ?? 'to undo'} for this cluster. Saves are at the machine of the command that made them, and --saves names their folder; "halley class rollback" takes back only code, and "halley restore --class" reads a backup`
          throw new CliError('SAVE_ABSENT', message)
        }
        const { action, at, classes } = save.about
        const wanted = {
          ...{ classes, save, later: saves.slice(0, saves.indexOf(save)) },
          title: `This takes back the ${action} of ${new Date(at).toISOString()}`,
          lines: () => readExport(save.file, { keys: [] }, () => {})
        }
        if (!(await bringBack(command, { action: 'undo', ...wanted }, options, terminal))) return
        await save.describe({ ...save.about, isUndone: true })
      }
    )
  withSaveOptions(withQuestion(command))
    .withOwnerKey()
    .withNode()
    .examples(
      'halley undo',
      'halley undo --list',
      'halley undo 2026-05-01T03-00-00-000Z-deploy --dry-run'
    )
}

function show(saves: readonly Save[], folder: string): string {
  if (saves.length === 0) return `${folder} has no saves of this cluster`
  const rows = saves.map(({ id, about }) => [
    id,
    grouped(about.objects),
    [...about.classes, ...about.code].join(', '),
    about.isUndone ? 'undone' : ''
  ])
  return columns([['save', 'objects', 'classes', ''], ...rows])
}

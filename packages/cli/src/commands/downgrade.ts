// halley downgrade FOLDER: prepares the data folder of a stopped node for an earlier version.

import type { Terminal } from '@halley/shell'
import { CliError, example, grouped, plural, printableLine } from '@halley/shell'
import type { Command } from 'commander'
import { hasDatabase } from './backup.ts'

const HARMLESS = '. To go back only to 0.3.0, --force is safe'

export function addDowngrade(program: Command, terminal: Terminal): void {
  const command = program
    .command('downgrade')
    .description('Prepare the data folder of a stopped node for an earlier version.')
    .argument('<folder>', 'data folder that no node uses')
    .option(
      '--force',
      'continue although versions before 0.3.0 will remove objects that are too large for them, lower revisions, or not read the groups'
    )
    .action(async (folder: string, { force }: { force?: boolean }) => {
      if (!hasDatabase(folder))
        throw new CliError('FILE_UNREADABLE', `there is no database in ${folder}`, { file: folder })
      // Loaded only here, because other commands need no database.
      const { downgradeFolder, findOversized, findRooms, findValueTypes, surveyCopies } = await import(
        'halley'
      )
      const { objects, values, classes = [], workflows = [], newerGlobals = [] } = await findOversized(folder)
      const warn = (keys: readonly string[], heading: string): void => {
        if (keys.length > 0)
          terminal.err([heading, ...keys.map((key) => `  ${printableLine(key)}`)].join('\n'))
      }
      warn(
        objects,
        'Versions without --max-code remove these objects, whose code is over 64 KiB or whose state is over 100 KiB:'
      )
      warn(values, 'Version 0.1.0 removes these values, which are over 100 KiB:')
      warn(
        newerGlobals,
        'Versions before 0.3.0 lack Intl, locales, crypto.subtle and onRequest, so this code fails there or gives other results:'
      )
      const refuse = (found: readonly string[], harm: string, remedy: string, keys = found): void => {
        if (found.length === 0 || force) return
        const message = `${harm}, so nothing was changed; start the node and ${remedy} with --force${HARMLESS}`
        throw new CliError('DOWNGRADE_UNSAFE', message, { keys })
      }
      warn(classes, 'Versions before 0.3.0 cannot run these classes, whose code is over 1 MiB:')
      refuse(
        classes,
        'versions before 0.3.0 would fail all calls of what is listed',
        'deploy smaller code, or continue',
        []
      )
      warn(workflows, 'Versions before 0.3.0 cannot run these workflows:')
      refuse(
        workflows,
        'all runs would pause until the next upgrade, and lose the requests that they have in flight',
        'remove what is listed, or continue',
        []
      )
      const typed = await findValueTypes(folder)
      warn(typed, 'Versions before 0.3.0 cannot read these objects, which have a Date, a Map or a Set:')
      refuse(
        typed,
        'versions before 0.3.0 would fail the requests for what is listed',
        'convert those values, or continue'
      )
      refuse(
        objects,
        `versions before 0.3.0 would remove ${plural(objects.length, 'object')} from ${folder}`,
        'delete or shrink what is listed, or accept the loss'
      )
      const rooms = await findRooms(folder)
      warn(rooms, 'Versions before 0.3.0 cannot run the rooms of these classes:')
      refuse(
        rooms,
        'nobody could join what is listed, and calls that use this.room would fail',
        'deploy other code, or continue',
        []
      )
      for await (const { isRaised, hasManyGroups } of surveyCopies([folder])) {
        const accept = (harm: string, condition: string): void => {
          const message = `${harm}, so nothing was changed; if ${condition}, continue with --force${HARMLESS}`
          if (!force) throw new CliError('DOWNGRADE_UNSAFE', message, { keys: [] })
          terminal.err(`halley: ${harm}`)
        }
        if (hasManyGroups)
          accept(
            'the cluster has more than 64 groups, and versions before 0.3.0 would serve none of its ordered objects',
            'they may be unavailable until the next upgrade'
          )
        if (isRaised)
          accept(
            'an import has raised the revisions of ordered objects, and versions before 0.3.0 would hand out lower ones',
            'no program relies on revisions as fencing tokens'
          )
      }
      const copies = await downgradeFolder(folder)
      const caveat = objects.length + values.length === 0 ? '' : ', with the losses listed above'
      terminal.out(
        `earlier versions can open ${folder}${caveat}; copies that got their code back: ${grouped(copies)}`
      )
      terminal.out(
        'Ordered objects stay in the folder, with their rows and outboxes, but versions without them do not see them.'
      )
    })
  example(command, 'halley downgrade data')
}

// halley downgrade FOLDER: prepares the data folder of a stopped node for an earlier version.

import { CliError, type Command, grouped, plural, printableLine, type Terminal } from '@halley/cli-kit'
import type { Oversized } from 'halley/internal'
import { hasDatabase } from '../backup/folder.ts'

const RELEASES = ['0.3.0', '0.4.0', '0.5.0'] as const

type Release = (typeof RELEASES)[number]

export function addDowngrade(program: Command, terminal: Terminal): void {
  program
    .command('downgrade')
    .description('Prepare the data folder of a stopped node for an earlier version.')
    .argument('<folder>', 'data folder of a stopped node')
    .addOption(
      program
        .createOption('--to <version>', 'release to downgrade to; for releases before 0.3.0, choose 0.3.0')
        .choices(RELEASES)
        .default('0.3.0')
    )
    .option(
      '--force',
      'continue even if runs or classes may fail on the earlier release, or that release may delete large objects'
    )
    .examples('halley downgrade data --to 0.4.0', 'halley downgrade data')
    .action(async (folder: string, { force, to }: { force?: boolean; to: Release }) => {
      if (!hasDatabase(folder))
        throw new CliError('FILE_UNREADABLE', `there is no database in ${folder}`, { file: folder })
      const changes = await changesBefore060(folder).catch((error: CliError) => {
        // Nothing is rewritten for 0.5.0, so a script may ask before it stops the node.
        if (to !== '0.5.0' || error.code !== 'FOLDER_IN_USE') throw error
        return [`${folder} is in use. To see what 0.5.0 treats differently, stop its node and ask again.`]
      })
      if (changes.length > 0) terminal.err(changes.join('\n'))
      if (to === '0.5.0') return terminal.out(`version 0.5.0 can open ${folder} as it is`)
      // Loaded only here, because other commands need no database.
      const { downgradeFolder, findNewerRuns, findOversized, findNewerClasses } = await import(
        'halley/internal'
      )
      const runs = await findNewerRuns(folder, to)
      const rewrite = async (): Promise<void> => {
        const copies = await downgradeFolder(folder, to)
        terminal.out(`version ${to} can open ${folder}; copies that were rewritten: ${grouped(copies)}`)
      }
      if (to === '0.4.0') {
        if (runs.length > 0) terminal.err(listed('Version 0.4.0 pauses these runs:', runs).join('\n'))
        return rewrite()
      }
      const classes = await findNewerClasses(folder)
      const uses = classes.map(({ name, features }) => `${name}: ${features.join(', ')}`)
      const newer = [
        ...listed('These runs have begun under rules that 0.3.0 lacks:', runs),
        ...listed('These classes use what 0.3.0 lacks:', uses)
      ]
      if (newer.length > 0) terminal.err([...newer, 'To go back only to 0.4.0, add --to 0.4.0.'].join('\n'))
      if (classes.length > 0 && !force) {
        const message =
          'these classes would fail or break their rules on version 0.3.0, so nothing was changed; start the node and deploy them without what is listed, or add --force'
        throw new CliError('DOWNGRADE_UNSAFE', message, { keys: classes.map(({ name }) => name) })
      }
      if (runs.length > 0 && !force) {
        const message = `version 0.3.0 may replay ${plural(runs.length, 'run')} differently, so nothing was changed; start the node and finish or cancel what is listed, or add --force`
        throw new CliError('DOWNGRADE_UNSAFE', message, { keys: runs })
      }
      const oversized = await findOversized(folder)
      const losses = await lossesBefore030(folder, oversized)
      if (losses.length > 0) terminal.err(['Do not go back further than 0.3.0.', ...losses].join('\n'))
      const keys = oversized.objects
      if (keys.length > 0 && !force) {
        const message = `versions before 0.3.0 would remove ${plural(keys.length, 'object')} from ${folder}, so nothing was changed; to go back to 0.3.0, which keeps them, add --force`
        throw new CliError('DOWNGRADE_UNSAFE', message, { keys })
      }
      await rewrite()
    })
}

/** What versions before 0.6.0 would run differently, as lines of text. The search of the code can only guess, so this refuses nothing. */
async function changesBefore060(folder: string): Promise<string[]> {
  const { classes, runs } = await (await import('halley/internal')).findNewerMeanings(folder)
  const trackerObject = (await import('@halley/bittorrent')).savedTrackerObject(folder)
  const lines = [
    ...listed(
      'Versions before 0.6.0 treat these features differently, so first deploy the code with the halley of 0.5.0:',
      classes.map(({ name, features }) => `${name}: ${features.join(', ')}`)
    ),
    ...listed('These runs may fail or hang on versions before 0.6.0, so first let them end:', runs)
  ]
  if (trackerObject !== undefined)
    lines.push(
      `Versions before 0.6.0 ignore the deployed tracker object, and offer any peer to any client.${trackerObject.keepsPeers ? ' The swarms of the DHT keep its code, so first deploy swarm.aso.js.' : ''}`
    )
  return lines
}

/** What versions before 0.3.0 would lose or could not serve, as lines of text. They can open the folder, too. */
async function lossesBefore030(folder: string, oversized: Oversized): Promise<string[]> {
  const { findRooms, findValueTypes, surveyCopies } = await import('halley/internal')
  const { objects, values, classes = [], workflows = [], newerGlobals = [] } = oversized
  const lines = [
    ...listed(
      'Versions without --max-code remove these objects, whose code is over 64 KiB or whose state is over 100 KiB:',
      objects
    ),
    ...listed('Version 0.1.0 removes these values, which are over 100 KiB:', values),
    ...listed(
      'Earlier versions lack Intl, locales, crypto.subtle and onRequest, so this code fails there or gives other results:',
      newerGlobals
    ),
    ...listed('Earlier versions cannot run these classes, whose code is over 1 MiB:', classes),
    ...listed('Earlier versions cannot run these workflows:', workflows),
    ...listed(
      'Earlier versions cannot read these objects, which have a Date, a Map or a Set:',
      await findValueTypes(folder)
    ),
    ...listed('Earlier versions cannot run the rooms of these classes:', await findRooms(folder))
  ]
  for await (const { isRaised, hasManyGroups } of surveyCopies([folder])) {
    if (hasManyGroups)
      lines.push(
        'The cluster has more than 64 groups, and earlier versions would serve none of its ordered objects.'
      )
    if (isRaised)
      lines.push(
        'An import has raised the revisions of ordered objects, and earlier versions would hand out lower ones.'
      )
  }
  return lines
}

function listed(heading: string, names: readonly string[]): string[] {
  return names.length === 0 ? [] : [heading, ...names.map((name) => `  ${printableLine(name)}`)]
}

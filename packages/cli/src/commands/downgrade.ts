// halley downgrade FOLDER: prepares the data folder of a stopped node for an earlier version.
import type { Command } from 'commander'
import { CliError } from '../errors.ts'
import { example } from '../options.ts'
import { grouped } from '../print.ts'
import type { Terminal } from '../terminal.ts'
import { hasDatabase } from './backup.ts'

export function addDowngrade(program: Command, terminal: Terminal): void {
  const command = program
    .command('downgrade')
    .description('Prepare the data folder of a stopped node for an earlier version.')
    .argument('<folder>', 'data folder that no node uses')
    .action(async (folder: string) => {
      if (!hasDatabase(folder))
        throw new CliError('FILE_UNREADABLE', `there is no database in ${folder}`, { file: folder })
      // Loaded only here, because other commands need no database.
      const { downgradeFolder } = await import('halley')
      const copies = await downgradeFolder(folder)
      terminal.out(`earlier versions can open ${folder}; copies that got their code back: ${grouped(copies)}`)
    })
  example(command, 'halley downgrade data')
}

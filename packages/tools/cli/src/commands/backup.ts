// halley backup FOLDER: copies the databases of running nodes. ../backup has the code that takes a
// backup, and the format of its folder.
import { type Command, isStream, type Terminal } from '@halley/cli-kit'
import { type BackupOptions, backUp } from '../backup/backup.ts'

export function addBackup(program: Command, terminal: Terminal): void {
  const command = program
    .command('backup')
    .description('Back up the databases of running nodes.')
    .argument(
      '<folder>',
      'folder for the backup; an earlier backup in it is replaced once the new one is complete'
    )
    .option('--resume', 'resume a failed backup, and keep the copies that are already complete')
    .withNodes()
    .examples(
      'halley backup monday',
      'halley backup monday --node http://127.0.0.1:7070 --node http://127.0.0.1:7071'
    )
    .action(async (folder: string, options: BackupOptions) => {
      if (await isStream(folder))
        command.error('error: a backup is a folder; halley export writes to pipes')
      await backUp(folder, options, terminal)
    })
}

// halley export FILE: writes all objects of the network to a file, one per line.
// packages/tools/exports has the format, and the code that fetches the objects.

import {
  CliError,
  type Command,
  firstNode,
  isStandardOutput,
  isStream,
  type ObjectOptions,
  plural,
  Retries,
  resumable,
  type Terminal,
  unwritable
} from '@halley/cli-kit'
import {
  type Checkpoint,
  Collector,
  type ExportTotals,
  type Output,
  openOutput,
  resumeOutput
} from '@halley/exports'

interface ExportCommand extends ObjectOptions {
  readonly resume?: boolean
  readonly setAside?: boolean
}

export function addExport(program: Command, terminal: Terminal): void {
  const command = program
    .command('export')
    .description(
      'Export all objects in the network as JSON Lines. The node to which you connect collects them from the other nodes.'
    )
    .argument('[file]', 'file to write; default: the standard output')
    .option('--resume', 'resume a failed or interrupted export to this file')
    .withOrdered('include only ordered objects (default: both kinds)')
    .option('--no-ordered', 'include only always-writable objects')
    .option(
      '--set-aside',
      'export only the objects that this node has set aside after a long absence'
    )
    .withNode()
    .examples('halley export monday.jsonl', 'halley export | gzip > monday.jsonl.gz')
    .action(async (file = '-', options: ExportCommand) => {
      if (options.resume && (await isStream(file)))
        command.error('error: --resume needs a regular file')
      if (options.setAside && (options.resume || options.ordered))
        command.error('error: --set-aside takes neither --resume nor --ordered')
      const { doubts, aside, ...found } = await exportTo(file, options, terminal)
      const summary = `exported ${plural(found.objects, 'object')} to ${aside ?? file}`
      if (!isStandardOutput(file)) terminal.out(options.json ? JSON.stringify(found) : summary)
      if (doubts.length > 0) {
        const kept =
          aside === undefined ? '' : `; ${file} is unchanged, and this export is in ${aside}`
        const message = `objects may be missing: ${doubts.join('; ')}${kept}`
        throw new CliError('EXPORT_INCOMPLETE', message, { ...found, file: aside ?? file })
      }
      if (found.silent.length > 0 && !options.json)
        terminal.err(
          `halley: no answer from ${found.silent.join(', ')}; objects with a lower W of their own may be missing`
        )
    })
}

/**
 * Writes the export. `doubts` are the reasons why objects may be missing. `aside` is the file that
 * got such an incomplete export, if `file` was left unchanged.
 */
async function exportTo(
  file: string,
  options: ExportCommand,
  terminal: Terminal
): Promise<
  ExportTotals & { readonly doubts: readonly string[]; readonly aside: string | undefined }
> {
  // --set-aside exports the old copies that one node has set aside after a long absence. Each node
  // has its own, so the command must not fail over to another.
  const target = options.setAside ? firstNode(options) : options
  const collector = new Collector(new Retries(target, terminal), options.ordered)
  let output: Output | undefined
  try {
    const resumed = options.resume
      ? await resumeOutput(file, (object) => collector.note(object))
      : undefined
    output = resumed?.output ?? (await openOutput(file, terminal))
    const found = options.setAside
      ? await collector.collectSetAside(output)
      : await collector.collect(output, resumed?.checkpoint as Checkpoint | undefined)
    // An empty result must not replace the file. After `halley repair --drop-set-aside`, an earlier
    // export in that file may have the only copies.
    if (options.setAside && found.objects === 0)
      throw new CliError('NOT_FOUND', 'this node has set nothing aside, so no file was written')
    return { ...found, aside: await output.finish(found.doubts.length === 0) }
  } catch (error) {
    const canResume = await output?.abandon()
    if (error instanceof Error && 'syscall' in error) throw unwritable(file, error)
    throw canResume && !options.setAside ? resumable(error, 'to continue, add --resume') : error
  }
}

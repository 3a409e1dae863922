// halley source KEY: prints the code of an object, if the object allows it.

import {
  askObject,
  type Command,
  keyArgument,
  type ObjectOptions,
  printable,
  type Terminal
} from '@halley/cli-kit'

interface Source {
  readonly version: string
  readonly hash: string
  readonly source: string
}

export function addSource(program: Command, terminal: Terminal): void {
  program
    .command('source')
    .description("Print the code of an object whose state has source: 'public'.")
    .argument('<key>', 'name of the object', keyArgument)
    .withOrdered()
    .withNode()
    .examples('halley source greeting', 'halley source greeting > greeting.aso.js')
    .action(async (key: string, options: ObjectOptions) => {
      const { body } = await askObject(options, key, { method: 'GET', path: '/source' })
      terminal.out(options.json ? JSON.stringify(body) : show(body.sources as Source[]))
    })
}

/** With one version, prints only its code, so that it can be saved to a file. With several, prints each under its name. */
function show(sources: readonly Source[]): string {
  const [one] = sources
  if (one !== undefined && sources.length === 1) return printable(one.source.trimEnd())
  return sources
    .map(
      ({ version, hash, source }) => `// version ${version}, sha256 ${hash}\n${printable(source.trimEnd())}`
    )
    .join('\n')
}

// The flag --webhooks of `halley start` and `halley dev`, and its file. The library checks the destinations.
import { dirname, resolve } from 'node:path'
import { Option } from 'commander'
import type { CreateNodeOptions } from 'halley'
import { CliError } from '../errors.ts'
import { readText } from './files.ts'

export function webhooksOption(): Option {
  return new Option(
    '--webhooks <file>',
    'JSON file with the destinations to which objects may send HTTP requests; the same at all nodes (default: none)'
  ).env('HALLEY_WEBHOOKS')
}

/**
 * The files that it names are relative to its own folder.
 * @throws CliError FILE_UNREADABLE, FILE_INVALID
 */
export async function readWebhooks(file: string | undefined): Promise<Pick<CreateNodeOptions, 'webhooks'>> {
  if (file === undefined) return {}
  const text = await readText(file)
  const located = (name: string, value: unknown): unknown =>
    name === 'file' && typeof value === 'string' ? resolve(dirname(file), value) : value
  try {
    return { webhooks: JSON.parse(text, located) }
  } catch (error) {
    // The parser's message may quote the file, which holds credentials.
    const [place = ''] = / \(line \d+ column \d+\)$/.exec((error as Error).message) ?? []
    throw new CliError('FILE_INVALID', `${file} is not JSON${place}`, { file })
  }
}

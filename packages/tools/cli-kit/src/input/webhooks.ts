// The flag --webhooks of `halley start` and `halley dev`. Its JSON file names the destinations to
// which objects may send HTTP requests. This module only reads the file; the library validates the
// destinations.
import { dirname, resolve } from 'node:path'
import { Option } from 'commander'
import type { CreateNodeOptions } from 'halley'
import { CliError } from '../errors.ts'
import { readText } from './files.ts'

export function webhooksOption(): Option {
  return new Option(
    '--webhooks <file>',
    'JSON file that lists the destinations to which objects may send HTTP requests; must be the same on all nodes (default: none)'
  ).env('HALLEY_WEBHOOKS')
}

/**
 * Reads the file of destinations. The paths in it are relative to its own folder.
 * @throws CliError FILE_UNREADABLE, FILE_INVALID
 */
export async function readWebhooks(
  file: string | undefined
): Promise<Pick<CreateNodeOptions, 'webhooks'>> {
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

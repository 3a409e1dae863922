// Generates the reference pages of the manual and of its site, from the same survey as the report.
import { join } from 'node:path'
import { withStartFlags } from '../../../../packages/tools/cli/src/commands/start.ts'
import { Command } from '../../../../packages/tools/cli-kit/src/input/command.ts'
import { settingsSchema } from '../../../../packages/tools/cli-kit/src/settings/settings.ts'
import type { Survey } from '../report.ts'
import { DECLARATIONS } from './declarations.ts'
import { errorsPage } from './errors.ts'
import { httpApiPages } from './http-api.ts'
import { labPage } from './lab.ts'
import { libraryPages } from './library.ts'
import type { SitePage } from './markdown.ts'
import { metricsPage } from './metrics.ts'
import { optionsPage, tuningPage } from './options.ts'

const DOCS = join(import.meta.dirname, '../../../../docs')

export interface ReferencePage {
  readonly path: string
  readonly text: string
}

/** @param report the current result of makeReport */
export function makePages(report: string, { declared, gateway }: Survey): ReferencePage[] {
  const { lines, routes } = gateway
  const errorCodes = [...report.matchAll(/^error (\w+):/gm)].map(([, code = '']) => code)
  return [
    DECLARATIONS,
    {
      path: join(DOCS, '../deploy/settings.schema.json'),
      text: settingsSchema(withStartFlags(new Command()))
    },
    { path: join(DOCS, 'reference/errors.md'), text: errorsPage(errorCodes) },
    ...[...httpApiPages(routes, lines)].map(([path, text]) => ({
      path: join(DOCS, '..', path),
      text
    })),
    { path: join(DOCS, 'reference/lab.md'), text: labPage(join(DOCS, 'reference/lab.md')) },
    { path: join(DOCS, 'reference/tuning.md'), text: tuningPage(declared.options) }
  ]
}

export function makeSitePages({ declared, gateway }: Survey): SitePage[] {
  return [
    ...libraryPages(declared.exports),
    { path: 'docs/reference/options.md', section: 'commands', text: optionsPage(declared.options) },
    { path: 'docs/reference/metrics.md', section: 'metrics', text: metricsPage(gateway.metrics) }
  ]
}

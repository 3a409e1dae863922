// Generates all reference pages in docs, from the same survey as the report.
import { join } from 'node:path'
import { withStartFlags } from '../../../packages/tools/cli/src/commands/start.ts'
import { Command } from '../../../packages/tools/cli-kit/src/input/command.ts'
import { settingsSchema } from '../../../packages/tools/cli-kit/src/settings/settings.ts'
import type { Survey } from '../report.ts'
import { DECLARATIONS } from './declarations.ts'
import { errorsPage } from './errors.ts'
import { httpApiPage } from './http-api.ts'
import { labPage } from './lab.ts'
import { libraryPages } from './library.ts'
import { metricsPage } from './metrics.ts'
import { optionsPage } from './options.ts'

const DOCS = join(import.meta.dirname, '../../../docs')

export interface ReferencePage {
  readonly path: string
  readonly text: string
}

/** @param report the current result of makeReport */
export function makePages(report: string, { declared, gateway }: Survey): ReferencePage[] {
  const { lines, routes, metrics } = gateway
  const errorCodes = [...report.matchAll(/^error (\w+):/gm)].map(([, code = '']) => code)
  return [
    DECLARATIONS,
    {
      path: join(DOCS, '../deploy/settings.schema.json'),
      text: settingsSchema(withStartFlags(new Command()))
    },
    { path: join(DOCS, 'reference/errors.md'), text: errorsPage(errorCodes) },
    { path: join(DOCS, 'reference/http-api.md'), text: httpApiPage(routes, lines) },
    { path: join(DOCS, 'reference/lab.md'), text: labPage(join(DOCS, 'reference/lab.md')) },
    ...libraryPages(declared.exports).map(({ name, text }) => ({
      path: join(DOCS, 'reference', name),
      text
    })),
    { path: join(DOCS, 'reference/metrics.md'), text: metricsPage(metrics) },
    { path: join(DOCS, 'reference/options.md'), text: optionsPage(declared.options) }
  ]
}

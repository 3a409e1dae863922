// Builds the interface report: one line for everything that programs, operators and objects may
// depend on, extracted from the code. It is committed, so that the diff of a change shows how it
// affects these interfaces.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { statusOf } from '@halley/gateway'
import { LIBRARY_ERRORS } from '../../../packages/dht/local-client/src/errors.ts'
import { commandLines } from './commands.ts'
import { type GatewaySurvey, surveyGateway } from './gateway.ts'
import { objectLines } from './objects.ts'
import { type Declared, declared } from './types.ts'

/** The committed report. */
export const REPORT = join(import.meta.dirname, 'report.txt')

const ROOT = join(import.meta.dirname, '../../..')

/** Everything extracted from the code. The report and the reference pages are generated from it. */
export interface Survey {
  readonly declared: Declared
  readonly gateway: GatewaySurvey
}

export async function survey(): Promise<Survey> {
  return { declared: declared(), gateway: await surveyGateway() }
}

export async function makeReport({ declared, gateway }: Survey): Promise<string> {
  const { libraries, errorCodes } = declared
  const codes = new Set([...errorCodes, ...Object.keys(LIBRARY_ERRORS), ...thrownCodes()])
  const lines = [
    ...libraries,
    ...commandLines(),
    ...gateway.lines,
    ...[...codes].map((code) => `error ${code}: ${statusOf(code)}`),
    ...(await objectLines())
  ]
  return `${[...new Set(lines)].sort().join('\n')}\n`
}

/**
 * Error codes that are thrown but not declared in a type. Like all codes that HTTP clients never
 * see, they have status 500 in the report.
 */
function thrownCodes(): string[] {
  return globSync('packages/*/*/src/**/*.ts', { cwd: ROOT }).flatMap((path) => {
    const text = readFileSync(join(ROOT, path), 'utf8')
    return [...text.matchAll(/(?:new (?:Halley|Cli|Lab)Error\(\s*|\bcode: )'([A-Z_]+)'/g)].map(
      ([, code = '']) => code
    )
  })
}

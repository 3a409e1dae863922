// Generates the lists of experiment fields and metrics in docs/reference/lab.md, each between two
// markers. The rest of the page is written by hand.

import { readFileSync } from 'node:fs'
import {
  FIELDS,
  type Field,
  fieldsByPath,
  PHASE_FIELDS
} from '../../../../packages/measuring/lab/src/experiment/settings.ts'
import { METRICS } from '../../../../packages/measuring/lab/src/results/metrics.ts'
import { table } from './markdown.ts'

/** Three distributions have these parameters, so the page describes them once, by hand. */
const SHARED_PARAMETER = /\.(?:sessions|absences|sizes)\.(?:mean|median|scale|shape)$/

/** The groups of fields that have a table of their own. */
const LARGE_GROUPS = ['overlay', 'churn', 'workload']

/** The page with the present lists. */
export function labPage(path: string): string {
  const metrics = METRICS.map(([name, unit, meaning]) => [
    unit === '' ? `\`${name}\`` : `\`${name}\` (${unit})`,
    meaning
  ])
  const withFields = fill(readFileSync(path, 'utf8'), 'fields', lists())
  return fill(withFields, 'metrics', table(['metric (unit)', 'meaning'], metrics))
}

function fill(page: string, name: string, content: string): string {
  const [begin, end] = [
    `<!-- ${name}: begin. Made by \`npm run interfaces\` -->`,
    `<!-- ${name}: end -->`
  ]
  const [before, rest] = page.split(begin)
  const after = rest?.split(end)[1]
  if (before === undefined || after === undefined)
    throw new Error(`the page has no place for the list of ${name}`)
  return `${before}${begin}\n\n${content}\n\n${end}${after}`
}

function lists(): string {
  const all = [...fieldsByPath(FIELDS)].filter(([path]) => !SHARED_PARAMETER.test(path))
  const groupOf = (path: string) => LARGE_GROUPS.find((name) => path.startsWith(`${name}.`))
  const groups = Map.groupBy(all, ([path]) => groupOf(path))
  const inPhases = Object.entries(PHASE_FIELDS).filter(([, one]) => 'allowed' in one)
  return [
    list(groups.get(undefined)!),
    ...LARGE_GROUPS.map((name) => `### ${name}\n\n${list(groups.get(name)!)}`),
    `### phases\n\nA list. Each phase can have a \`name\`, fields of \`churn\` and \`workload\`, and:\n\n${list(
      inPhases.map(([name, one]) => [`phases.${name}`, one as Field<unknown>])
    )}`
  ].join('\n\n')
}

function list(fields: readonly (readonly [path: string, field: Field<unknown>])[]): string {
  return table(
    ['field', 'default', 'meaning'],
    fields.map(([path, field]) => [
      `\`${path.replace('phases.', '')}\``,
      shownDefault(field),
      [field.text, shownRange(field)].join(' ').trim()
    ])
  )
}

/** The allowed values, unless the default or the meaning already shows them. */
function shownRange({ allowed, text }: Field<unknown>): string {
  // The page says once how quantities are written.
  const range = allowed
    .replace(/^an? (\w+) such as .*?(, (?:up to|below|or) .*)?$/, 'a $1$2')
    .replace(/^a whole number from /, '')
  const isObvious =
    /^(?:yes or no|a time|a size|a share(?:, up to 100 %)?|the path of a file)$/.test(range)
  const areExplained = range.split(/, | or /).every((choice) => text.includes(`\`${choice}\``))
  return isObvious || areExplained ? '' : `Allowed: ${range}.`
}

/** `20; pastry: 1` */
function shownDefault({ fallback, show }: Field<unknown>): string {
  const own = fallback.value === undefined ? '' : show(fallback.value)
  const usual = fallback.like === undefined ? own : `as \`${fallback.like.split('.').at(-1)}\``
  const byValue = Map.groupBy(Object.entries(fallback.per ?? {}), ([, value]) => show(value))
  return [
    usual,
    ...[...byValue].map(([value, same]) => `${same.map(([name]) => name).join(', ')}: ${value}`)
  ].join('; ')
}

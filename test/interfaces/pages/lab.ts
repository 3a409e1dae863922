// Generates the list of experiment fields in docs/reference/lab.md, between two markers. The rest of the page is written by hand.
import { readFileSync } from 'node:fs'
import {
  FIELDS,
  type Field,
  fieldsByPath,
  PHASE_FIELDS
} from '../../../packages/lab/src/experiment/settings.ts'
import { anchor, table } from './markdown.ts'

const [BEGIN, END] = ['<!-- fields: begin. Made by `npm run interfaces` -->', '<!-- fields: end -->']

/** The page with the present list. */
export function labPage(path: string): string {
  const page = readFileSync(path, 'utf8')
  const [before, rest] = page.split(BEGIN)
  const after = rest?.split(END)[1]
  if (before === undefined || after === undefined)
    throw new Error(`${path} has no place for the list of fields`)
  return `${before}${BEGIN}\n\n${lists()}\n\n${END}${after}`
}

function lists(): string {
  const all = fieldsByPath(FIELDS)
  const sections = Object.entries(FIELDS).filter(([, one]) => !('allowed' in one))
  const inPhases = Object.entries(PHASE_FIELDS).filter(([, one]) => 'allowed' in one)
  return [
    list([...all].filter(([path]) => !path.includes('.'))),
    ...sections.map(
      ([name]) => `### ${name}\n\n${list([...all].filter(([path]) => path.startsWith(`${name}.`)))}`
    ),
    `### phases\n\nA list. Each phase can have a \`name\`, fields of \`churn\` and \`workload\`, and:\n\n${list(
      inPhases.map(([name, one]) => [`phases.${name}`, one as Field<unknown>])
    )}`
  ].join('\n\n')
}

function list(fields: readonly (readonly [path: string, field: Field<unknown>])[]): string {
  return table(
    ['field', 'default', 'allowed', 'meaning'],
    fields.map(([path, field]) => [
      `${anchor(`field-${path}`)}\`${path.replace('phases.', '')}\``,
      shownDefault(field),
      // The page says once how quantities are written.
      field.allowed
        .replace(/^an? (\w+) such as .*?(, (?:up to|below|or) .*)?$/, '$1$2')
        .replace(/^a whole number from /, ''),
      field.text
    ])
  )
}

/** `20; pastry: 1` */
function shownDefault({ fallback, show }: Field<unknown>): string {
  const own = fallback.value === undefined ? '' : show(fallback.value)
  const usual = fallback.like === undefined ? own : `as \`${fallback.like.split('.').at(-1)}\``
  return [
    usual,
    ...Object.entries(fallback.per ?? {}).map(([name, value]) => `${name}: ${show(value)}`)
  ].join('; ')
}

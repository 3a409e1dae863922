// Turns the tables of options in `@halley/model` into flags, and parsed flags back into the options
// of the library.
import {
  LIMIT_OPTIONS,
  type ObjectLimits,
  type OptionRow,
  type OptionTable,
  parseDuration,
  TTL_MS,
  trimPasted
} from '@halley/model'
import { Option } from 'commander'
import { collectValues, durationArgument, integerArgument, tokenArgument } from './arguments.ts'

type ValueOf<Row extends OptionRow> = {
  switch: boolean
  text: string
  name: string
  choice: string
  list: string[]
  number: number
  duration: number
}[Row['type']]

/**
 * The options that the user has set, under the names of their rows.
 * @param parsed what commander passes to an action
 */
export function readFlags<Table extends OptionTable>(
  table: Table,
  parsed: object
): { [Name in keyof Table]?: ValueOf<Table[Name]> } {
  const given = ({ flag }: OptionRow): unknown =>
    Reflect.get(parsed, new Option(flag).attributeName())
  const values = Object.entries(table).map(([name, row]) => [name, given(row)])
  return Object.fromEntries(values.filter(([, value]) => value !== undefined))
}

/**
 * The limits of objects that the user has set with flags. The others are left out, because their
 * defaults depend on whether the code is deployed.
 */
export function readLimits(parsed: object): Partial<ObjectLimits> {
  return readFlags(LIMIT_OPTIONS, parsed)
}

/** Reads a duration such as `8h` as milliseconds. */
export function millisArgument(text: string): number {
  return parseDuration(durationArgument(text))
}

/**
 * The flag for one row of a table, with its parser and its help. In the help, the name of another
 * row in backticks becomes that row's flag.
 * @param unset text that replaces the row's default in the help
 */
export function flagOf(row: OptionRow, table: OptionTable, unset = row.default): Option {
  // The allowed values and the default go in brackets at the end, where the site's page of options
  // looks for them.
  const flag = (text: string, allowed?: string, shown = unset) => {
    const notes = [allowed, shown && `default: ${shown}`].filter(Boolean).join('; ')
    const help = notes === '' ? text : `${text} (${notes})`
    return new Option(
      row.flag,
      help.replace(/`(\w+)`/g, (quoted, name) => table[name]?.flag.split(' ')[0] ?? quoted)
    )
  }
  switch (row.type) {
    case 'switch':
    case 'text':
      return flag(row.text)
    case 'name':
      return flag(row.text).argParser(tokenArgument)
    case 'list':
      return flag(`${row.text}; repeatable`).argParser(collectValues)
    case 'choice':
      return new Option(row.flag, row.text).choices(row.choices).default(row.default)
    case 'duration': {
      const allowed = `${row.mayBeZero ? '0s' : '1ms'} to ${asTyped(TTL_MS)}`
      return flag(row.text, allowed, asTyped(Number(unset))).argParser((text) =>
        row.mayBeZero && /^(0+\s*[a-z]*|off)$/i.test(trimPasted(text)) ? 0 : millisArgument(text)
      )
    }
    case 'number': {
      const [min, max] = row.range
      // A range that begins at 0 describes a limit that can be switched off. On the command line,
      // that 0 is written `off`.
      if (min > 0)
        return flag(row.text, `${min} to ${max}`).argParser((text) =>
          integerArgument(text, min, max)
        )
      return flag(row.text, `1 to ${max}, or off`).argParser((text) =>
        /^\s*off\s*$/i.test(text) ? 0 : integerArgument(text, 1, max)
      )
    }
  }
}

/** A duration in the largest unit that divides it: `7d`, `90s`. */
export function asTyped(ms: number): string {
  const unit = ['d', 'h', 'm', 's'].find((name) => ms % parseDuration(`1${name}`) === 0) ?? 'ms'
  return `${ms / parseDuration(`1${unit}`)}${unit}`
}

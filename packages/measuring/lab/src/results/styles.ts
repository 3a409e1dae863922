// Chooses the colours, dashes and markers of the series in a plot (plot.ts), and the entries of its
// legend. The series differ in lightness and pattern, so they can be told apart in grey print. If
// there are many, their styles follow the structure of their names, which keeps the legend short:
//
//   a grid, such as 3 variants × 4 values     colours for one of the two, dashes and markers for
//                                             the other: 7 entries instead of 12
//   the values of one field                   a scale from dark to light, and the field is named
//                                             once

export interface Style {
  readonly colour: string
  readonly dashes: string
  /** The path of its marker, around the origin. */
  readonly shape: string
  /** In a legend: only the colour has a meaning. */
  readonly isSwatch?: boolean
}

/** Entries of a legend that belong together. The title may be empty. */
export interface Group {
  readonly title: string
  readonly entries: readonly { readonly name: string; readonly style: Style }[]
}

interface Named {
  readonly name: string
  readonly parts?: readonly string[]
}

interface Styled {
  /** One for each series. */
  readonly styles: readonly Style[]
  readonly groups: readonly Group[]
}

/** Their lightness (CIE L*) is 15, 58, 37 and 76. */
export const COLOURS = ['#00254f', '#dc6b00', '#00644a', '#86c1ea']
/** From dark to light. Colours between these are interpolated. */
const SCALE = ['#0d0845', '#6a00a8', '#c5407e', '#ee7b3c', '#e8b820']
const DASHES = ['none', '4 1.6', '1.2 1.4', '5 1.4 1.2 1.4', '8 2', '3 1.2 1 1.2 1 1.2']
/** A circle, a square, two triangles, a cross and an hourglass. */
const SHAPES = [
  'm-2.1 0a2.1 2.1 0 1 0 4.2 0a2.1 2.1 0 1 0-4.2 0',
  'm-1.9-1.9h3.8v3.8h-3.8z',
  'm0-2.7l2.5 4.4h-5z',
  'm0 2.7l2.5-4.4h-5z',
  'm-.8-2.4h1.6v1.6h1.6v1.6h-1.6v1.6h-1.6v-1.6h-1.6v-1.6h1.6z',
  'm-2.3-2.3h4.6l-4.6 4.6h4.6z'
]
/** The number of patterns that are used in turn. With 4 colours, that gives 20 different pairs. */
const CYCLE = 5

export function stylesOf(series: readonly Named[]): Styled {
  const isMany = series.length > COLOURS.length
  const grid = isMany ? gridOf(series) : undefined
  if (grid !== undefined) return grid
  const names = series.map(({ name }) => name)
  const isScale = isMany && fieldOf(names) !== ''
  const styles = names.map((_, rank) =>
    styleOf(isScale ? onScale(rank / (names.length - 1)) : colourOf(rank), rank % CYCLE)
  )
  const entries = names.map((name, rank) => ({ name, style: styles[rank] as Style }))
  return { styles, groups: [isScale ? titled(entries) : { title: '', entries }] }
}

/**
 * Colours for one part of the names, and patterns for the rest. Undefined if that would not shorten
 * the legend.
 */
function gridOf(series: readonly Named[]): Styled | undefined {
  // Each part of the names is tried for the colours. Of those that fit, the one with the fewest
  // legend entries (`size`) wins.
  const [best] = (series[0]?.parts ?? [])
    .map((_, at) => {
      const pairs = series.map(
        ({ parts = [] }) => [parts[at] ?? '', parts.toSpliced(at, 1).join(', ')] as const
      )
      const [colours = [], patterns = []] = [0, 1].map((side) => [
        ...new Set(pairs.map((pair) => pair[side] ?? ''))
      ])
      return { pairs, colours, patterns, size: colours.length + patterns.length }
    })
    .filter(({ pairs, colours, patterns, size }) => {
      const fits = colours.length <= COLOURS.length && patterns.length <= DASHES.length
      return fits && size < series.length && !pairs.flat().includes('')
    })
    .sort((one, other) => one.size - other.size || one.patterns.length - other.patterns.length)
  if (best === undefined) return undefined
  const { pairs, colours, patterns } = best
  return {
    styles: pairs.map(([one, other]) =>
      styleOf(colourOf(colours.indexOf(one)), patterns.indexOf(other))
    ),
    groups: [
      titled(
        colours.map((name, rank) => ({
          name,
          style: { ...styleOf(colourOf(rank), 0), isSwatch: true }
        }))
      ),
      { title: '', entries: patterns.map((name, rank) => ({ name, style: styleOf('#555', rank) })) }
    ]
  }
}

/** `k = 4` and `k = 8` become `4` and `8` with the title `k =`. */
function titled(entries: Group['entries']): Group {
  const title = fieldOf(entries.map(({ name }) => name))
  return {
    title,
    entries: entries.map(({ name, style }) => ({ name: name.slice(title.length).trim(), style }))
  }
}

/** `k =` if all names are values of k, and otherwise nothing. */
function fieldOf(names: readonly string[]): string {
  const [first = '', ...others] = names.map(
    (name) => /^[^=]{1,30}=(?=[^=]*$)/.exec(name)?.[0] ?? ''
  )
  return others.every((one) => one === first) ? first : ''
}

function styleOf(colour: string, pattern: number): Style {
  return { colour, dashes: DASHES[pattern] as string, shape: SHAPES[pattern] as string }
}

function colourOf(rank: number): string {
  return COLOURS[rank % COLOURS.length] as string
}

function onScale(share: number): string {
  const place = share * (SCALE.length - 1)
  const bytesOf = (at: number) => Buffer.from((SCALE[at] as string).slice(1), 'hex')
  const [dark, light] = [bytesOf(Math.floor(place)), bytesOf(Math.ceil(place))]
  const mixed = dark.map((byte, at) =>
    Math.round(byte + ((light[at] as number) - byte) * (place % 1))
  )
  return `#${Buffer.from(mixed).toString('hex')}`
}

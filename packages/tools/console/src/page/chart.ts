// Draws time series with uPlot, in the page's colours.
import UPlot from 'uplot'

/** The samples of each metric, by its name. The column `at` has their times, in milliseconds. */
export type Columns = Readonly<Record<string, readonly (number | null)[]>>

const HEIGHT = 150
const COLOURS = ['--accent', '--warn']

/** Charts are redrawn when the colour scheme changes, because a canvas cannot use CSS variables. */
const SCHEME = matchMedia('(prefers-color-scheme: dark)')

/**
 * Draws a chart into the element `place`.
 * @param lines the legend label of each metric
 * @param show formats a value
 */
export function drawChart(
  place: HTMLElement,
  lines: Readonly<Record<string, string>>,
  show: (figure: number) => string,
  columns: Columns
): { update(columns: Columns): void; destroy(): void } {
  let chart = create()
  const dataOf = () => [
    (columns.at ?? []).map((ms) => (ms as number) / 1_000),
    ...Object.keys(lines).map((name) => columns[name] ?? [])
  ]
  const update = (next: Columns) => {
    columns = next
    chart.setData(dataOf() as UPlot.AlignedData)
  }
  const redraw = () => {
    chart.destroy()
    chart = create()
    update(columns)
  }
  update(columns)
  const resizing = new ResizeObserver(() =>
    chart.setSize({ width: place.clientWidth, height: HEIGHT })
  )
  resizing.observe(place)
  SCHEME.addEventListener('change', redraw)

  function create(): UPlot {
    const style = getComputedStyle(place)
    const colour = (name: string) => style.getPropertyValue(name)
    const axis = {
      stroke: colour('--quiet'),
      font: `12px ${style.fontFamily}`,
      grid: { stroke: colour('--line'), width: 1 },
      ticks: { show: false }
    }
    const series = Object.values(lines).map((label, at) => ({
      label,
      stroke: colour(COLOURS[at] as string),
      width: 1.5,
      value: (_: UPlot, figure: number | null) => (figure === null ? '' : show(figure))
    }))
    return new UPlot(
      {
        width: place.clientWidth,
        height: HEIGHT,
        cursor: { sync: { key: 'hour' }, drag: { x: false, y: false }, points: { size: 6 } },
        scales: { y: { range: (_, __, max) => [0, max * 1.1 || 1] } },
        axes: [
          { ...axis, space: 70, values: (_, times) => times.map(timeOf) },
          {
            ...axis,
            size: (_, labels) => widthOf(labels ?? []),
            values: (_, figures) => figures.map(show)
          }
        ],
        series: [{ label: 'time', value: (_, at) => (at === null ? '' : timeOf(at)) }, ...series]
      },
      [[], ...series.map(() => [])],
      place
    )
  }

  return {
    update,
    destroy: () => {
      resizing.disconnect()
      SCHEME.removeEventListener('change', redraw)
      chart.destroy()
    }
  }
}

/** The pixels that an axis needs for these labels. */
function widthOf(labels: readonly string[]): number {
  // A margin, and about 7 pixels for each character, of which there is room for at least 6.
  return 16 + 7 * Math.max(6, ...labels.map(({ length }) => length))
}

/** @param seconds since 1970 */
function timeOf(seconds: number): string {
  return new Date(1_000 * seconds).toLocaleTimeString('en-GB')
}

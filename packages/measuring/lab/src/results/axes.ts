// The axes of a plot (plot.ts): their ranges, ticks and tick labels.

export interface Axis {
  /** The axis's title, with the unit. */
  readonly label: string
  readonly scale?: 'linear' | 'log'
  /** The category names for the values 0, 1, 2 and so on. */
  readonly names?: readonly string[]
  readonly from?: number
  readonly to?: number
  /** Whether the axis has only integers. */
  readonly isWhole?: boolean
  /**
   * Draws the x axis in another unit: its label, and the factor for the values. The plot's CSV
   * keeps the unit of `label`.
   */
  readonly drawnAs?: { readonly label: string; readonly factor: number } | undefined
}

export interface Scale {
  readonly ticks: readonly { readonly value: number; readonly label: string }[]
  /** Where a value lies: 0 at the start of the axis, 1 at its end. */
  shareOf(value: number): number
}

const MAX_STEPS = 6

/** A scale that covers the values. */
export function scaleOf(axis: Axis, values: readonly number[]): Scale {
  const { names, scale, isWhole } = axis
  if (names !== undefined)
    return {
      ticks: names.map((label, value) => ({ value, label })),
      shareOf: (value) => (value + 0.5) / names.length
    }
  const [from, to] = rangeOf(axis, values)
  // A confidence interval may reach down to zero, which a logarithmic axis lacks. It then ends at
  // the start of the axis.
  const scaled =
    scale === 'log' ? (value: number) => Math.log(Math.max(from, value)) : (value: number) => value
  const all =
    scale === 'log'
      ? (geometricTicks(values) ?? logTicks(from, to))
      : linearTicks(from, to, stepOf(from, to, isWhole))
  return {
    ticks: all.map((value) => ({
      value,
      label: value.toLocaleString('en-US', { maximumFractionDigits: 9 })
    })),
    shareOf: (value) => (scaled(value) - scaled(from)) / (scaled(to) - scaled(from))
  }
}

function rangeOf({ scale, from, to, isWhole }: Axis, values: readonly number[]): [number, number] {
  const shown = scale === 'log' ? values.filter((value) => value > 0) : values
  const [low, high] = [
    (scale === 'log' ? undefined : from) ?? Math.min(...shown),
    to ?? Math.max(...shown)
  ]
  if (!Number.isFinite(low) || !Number.isFinite(high)) return scale === 'log' ? [1, 10] : [0, 1]
  if (scale === 'log') return low === high ? [low / 2, high * 2] : [low, high]
  if (low === high) return low === 0 ? [0, 1] : [Math.min(0, low), to ?? Math.max(0, high * 1.1)]
  // The ends are round numbers, unless they are given. The 1e-9, here and in `linearTicks`, keeps a
  // rounding error from adding or losing a step.
  const step = stepOf(low, high, isWhole)
  return [from ?? Math.floor(low / step + 1e-9) * step, to ?? Math.ceil(high / step - 1e-9) * step]
}

function stepOf(from: number, to: number, isWhole = false): number {
  // The factor 0.999 keeps a range of exactly six round steps from getting the next larger step.
  const rough = ((to - from) / MAX_STEPS) * 0.999
  const power = 10 ** Math.floor(Math.log10(rough))
  const step = ([1, 2, 5].find((digit) => digit * power >= rough) ?? 10) * power
  return isWhole ? Math.max(1, step) : step
}

function linearTicks(from: number, to: number, step: number): number[] {
  const first = Math.ceil(from / step - 1e-9)
  const length = Math.floor(to / step + 1e-9) - first + 1
  return Array.from({ length }, (_, at) => Number(((first + at) * step).toPrecision(12)))
}

/**
 * The values themselves, if they are a short geometric series of integers, as in a sweep over 2, 4,
 * 8 and 16.
 */
function geometricTicks(values: readonly number[]): number[] | undefined {
  const sorted = [...new Set(values)].sort((a, b) => a - b)
  const [first = 0, second = 0] = sorted
  const isSeries = sorted.every(
    (value, at) => Number.isInteger(value) && value === first * (second / first) ** at
  )
  return isSeries && sorted.length >= 3 && sorted.length <= MAX_STEPS + 1 ? sorted : undefined
}

function logTicks(from: number, to: number): number[] {
  // The wider the range, the fewer ticks each power of ten gets.
  const digits = to / from > 300 ? [1] : to / from > 60 ? [1, 3] : [1, 2, 5]
  const found: number[] = []
  for (let power = Math.floor(Math.log10(from)); 10 ** power <= to; power++)
    found.push(...digits.map((digit) => Number((digit * 10 ** power).toPrecision(12))))
  const inside = found.filter((tick) => tick >= from && tick <= to)
  return inside.length < 2 ? linearTicks(from, to, stepOf(from, to)) : inside
}

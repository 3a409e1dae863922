// Checks that measured round trips (matrix.ts) fit the run that uses them. Numbers without a unit
// are valid in any unit, so only their size shows a wrong one.
import { readWholeSync } from '@halley/clock/files'
import { sha256 } from '@halley/model'
import { DataError } from '../errors.ts'
import type { Settings } from '../experiment/settings.ts'
import type { DataLog, DataSummary } from './data-file.ts'
import { DATA_BYTES } from './data-text.ts'
import { type Matrix, type MeasuredMatrix, readMatrix } from './matrix.ts'

/** The range of the median round trip in any network on Earth that is larger than one building. */
const PLAUSIBLE_MS = { least: 1, most: 2_000 }

/** @throws DataError */
export function matrixFor({ latency, overlay }: Settings, log: DataLog = {}): Matrix {
  const { file = '', format = 'table', roundTrip } = latency
  const matrix = readOnce(file, format, log)
  // A matrix that is scaled to a mean may have any unit.
  if (roundTrip !== undefined) return matrix
  const { medianMs, isUnitNamed } = matrix
  const found = `The median round trip in ${file} is ${Number(medianMs.toPrecision(3))} ms`
  const nameUnit = (unit: string) => `name the unit in the file, as in rtt (${unit})`
  const [isLong, isShort] = [medianMs > PLAUSIBLE_MS.most, medianMs < PLAUSIBLE_MS.least]
  if (!isUnitNamed && isLong) {
    const remedy = format === 'mking' ? 'uking' : `king, or ${nameUnit('µs')}`
    throw new DataError(
      `${found}. Its numbers are probably microseconds: write latency.format: ${remedy}.`
    )
  }
  if (!isUnitNamed && isShort && format !== 'table') {
    const remedy = format === 'uking' ? 'write latency.format: mking' : 'leave latency.format out'
    throw new DataError(`${found}. Its numbers are probably milliseconds: ${remedy}.`)
  }
  if (!isUnitNamed && isShort)
    log.warn?.(`${found}. Its numbers may be seconds: ${nameUnit('s')} or rtt (ms).`)
  if ('ms' in overlay.timeout && medianMs >= overlay.timeout.ms)
    log.warn?.(
      `${found}, so most requests exceed overlay.timeout. Check the file's unit, or raise the timeout.`
    )
  return matrix
}

/** Cache of the last file. Reading King's three million cells takes longer than most runs. */
let last:
  | { key: string; matrix: MeasuredMatrix; warnings: string[]; summaries: DataSummary[] }
  | undefined

function readOnce(
  file: string,
  format: Parameters<typeof readMatrix>[2],
  log: DataLog
): MeasuredMatrix {
  const key = `${sha256(readWholeSync(file, DATA_BYTES))} ${format} ${file}`
  if (last?.key !== key) {
    const warnings: string[] = []
    const summaries: DataSummary[] = []
    const kept: DataLog = {
      warn: (text) => warnings.push(text),
      read: (one) => summaries.push(one)
    }
    last = { key, matrix: readMatrix(file, kept, format), warnings, summaries }
  }
  for (const text of last.warnings) log.warn?.(text)
  for (const summary of last.summaries) log.read?.(summary)
  return last.matrix
}

// Reads from Linux's /proc how much CPU, memory and I/O processes use. On other platforms every figure is NaN, and reports show a dash.
import { readdirSync, readFileSync } from 'node:fs'
import { sum } from '../figures.ts'

export interface Usage {
  /** In user mode and in the kernel, since the processes started. */
  readonly cpuSeconds: number
  readonly residentBytes: number
  /** Resident memory without mapped files: the kernel can take back the pages of a database at any time. */
  readonly anonymousBytes: number
  /** File descriptors: files, sockets, pipes. */
  readonly openFiles: number
  /** Written to files and sockets together. */
  readonly writtenBytes: number
}

/** Linux counts CPU time in hundredths of a second. */
const TICKS = 100

/** The usage of all these processes together. */
export function usageOf(pids: readonly number[]): Usage {
  const all = pids.map(usage)
  const total = (of: keyof Usage): number => sum(all.map((one) => one[of]))
  return {
    cpuSeconds: total('cpuSeconds'),
    residentBytes: total('residentBytes'),
    anonymousBytes: total('anonymousBytes'),
    openFiles: total('openFiles'),
    writtenBytes: total('writtenBytes')
  }
}

function usage(pid: number): Usage {
  const stat = read(`/proc/${pid}/stat`)
  // The program's name is in parentheses and may hold spaces. `fields` begins after it, so 11 and 12 are utime and stime of proc(5).
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const status = read(`/proc/${pid}/status`)
  return {
    cpuSeconds: (Number(fields[11]) + Number(fields[12])) / TICKS,
    residentBytes: 1_024 * numberIn(status, /^VmRSS:\s+(\d+)/m),
    anonymousBytes: 1_024 * numberIn(status, /^RssAnon:\s+(\d+)/m),
    openFiles: stat === '' ? Number.NaN : readdirSync(`/proc/${pid}/fd`).length,
    // `write_bytes` would count a whole group of pages for a single written page of a database.
    writtenBytes: numberIn(read(`/proc/${pid}/io`), /^wchar: (\d+)/m)
  }
}

/** Bytes sent over loopback since the machine started, headers included, by all its programs. */
function loopbackBytes(): number {
  return numberIn(read('/proc/net/dev'), /^\s*lo:(?:\s+\d+){8}\s+(\d+)/m)
}

function numberIn(text: string, pattern: RegExp): number {
  return Number(pattern.exec(text)?.[1] ?? Number.NaN)
}

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return ''
    throw error
  }
}

export interface Watched<Result> {
  readonly result: Result
  readonly seconds: number
  readonly cpuSeconds: number
  readonly sentBytes: number
  readonly diskBytes: number
}

/** Measures what the processes use while `act` runs. Nothing else should use the loopback interface meanwhile. */
export async function watch<Result>(
  pids: readonly number[],
  act: () => Promise<Result>
): Promise<Watched<Result>> {
  const [begun, sent, before] = [performance.now(), loopbackBytes(), usageOf(pids)]
  const result = await act()
  const [ended, sentBytes, after] = [performance.now(), loopbackBytes() - sent, usageOf(pids)]
  return {
    result,
    seconds: (ended - begun) / 1_000,
    cpuSeconds: after.cpuSeconds - before.cpuSeconds,
    sentBytes,
    // Bytes that were written but not sent went to disk.
    diskBytes: Math.max(0, after.writtenBytes - before.writtenBytes - sentBytes)
  }
}

/** The CPU time of the processes for one of the `times` requests that `act` makes, in milliseconds. */
export async function cpuMsEach(
  pids: readonly number[],
  times: number,
  act: () => Promise<unknown>
): Promise<number> {
  return (1_000 * (await watch(pids, act)).cpuSeconds) / times
}

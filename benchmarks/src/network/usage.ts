// Reads from Linux's /proc how much CPU, memory and I/O processes use. On other platforms every
// figure is NaN, and reports show a dash.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { figure, sum } from '../figures.ts'

export interface Usage {
  /** In user mode and in the kernel, since the processes started. */
  readonly cpuSeconds: number
  readonly residentBytes: number
  /**
   * Resident memory without mapped files: the kernel can take back the pages of a database at any
   * time.
   */
  readonly anonymousBytes: number
  /** File descriptors: files, sockets, pipes. */
  readonly openFiles: number
  /** Written to files and sockets together. */
  readonly writtenBytes: number
  /** Written to disks. A single written page of a database counts as a whole group of pages. */
  readonly pagesWrittenBytes: number
}

/** Linux counts CPU time in hundredths of a second. */
const TICKS = 100

/** The usage of all these processes together. */
export function usageOf(pids: readonly number[]): Usage {
  const readAll = (file: string): string[] => pids.map((pid) => read(`/proc/${pid}/${file}`))
  const total = (texts: string[], pattern: RegExp): number =>
    sum(texts.map((text) => numberIn(text, pattern)))
  const [status, io] = [readAll('status'), readAll('io')]
  return {
    cpuSeconds: sum(pids.map((pid) => cpuSecondsOf(pid))),
    residentBytes: 1_024 * total(status, /^VmRSS:\s+(\d+)/m),
    anonymousBytes: 1_024 * total(status, /^RssAnon:\s+(\d+)/m),
    openFiles: sum(
      pids.map((pid) => (existsSync(`/proc/${pid}`) ? readdirSync(`/proc/${pid}/fd`).length : NaN))
    ),
    writtenBytes: total(io, /^wchar: (\d+)/m),
    pagesWrittenBytes: total(io, /^write_bytes: (\d+)/m)
  }
}

/** The memory of one of these processes, on average. */
export function memoryOf(pids: readonly number[]): { residentMb: number; anonymousMb: number } {
  const { residentBytes, anonymousBytes } = usageOf(pids)
  const mbEach = (bytes: number): number => figure(bytes / pids.length / 1e6)
  return { residentMb: mbEach(residentBytes), anonymousMb: mbEach(anonymousBytes) }
}

/**
 * The CPU time of a process so far.
 * @param whose the process itself, or its children that have ended
 */
export function cpuSecondsOf(pid: number, whose: 'own' | 'children' = 'own'): number {
  const stat = read(`/proc/${pid}/stat`)
  // The program's name is in parentheses and may hold spaces. Counted from there, 11 to 14 are
  // utime, stime, cutime and cstime of proc(5).
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const [user, kernel] = fields.slice(whose === 'own' ? 11 : 13)
  return (Number(user) + Number(kernel)) / TICKS
}

/**
 * The CPU time of the processes' living threads. Unlike `cpuSecondsOf`, it is exact enough for a
 * few requests.
 */
export function cpuMicrosOf(pids: readonly number[]): number {
  const threads = pids.flatMap((pid) =>
    readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`)
  )
  return (
    sum(threads.map((thread) => Number.parseInt(read(`${thread}/schedstat`) || '0', 10))) / 1_000
  )
}

/** Bytes sent over loopback since the machine started, headers included, by all its programs. */
function loopbackBytes(): number {
  return numberIn(read('/proc/net/dev'), /^\s*lo:(?:\s+\d+){8}\s+(\d+)/m)
}

function numberIn(text: string, pattern: RegExp): number {
  return Number(pattern.exec(text)?.[1] ?? Number.NaN)
}

function read(path: string): string {
  return existsSync(path) ? readFileSync(path, 'utf8') : ''
}

export interface Watched<Result> {
  readonly result: Result
  readonly seconds: number
  readonly cpuSeconds: number
  readonly sentBytes: number
}

/**
 * Measures what the processes use while `act` runs. Nothing else should use the loopback interface
 * meanwhile.
 */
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
    sentBytes
  }
}

/**
 * The CPU time of the processes for one of the `times` requests that `act` makes, in milliseconds.
 */
export async function cpuMsEach(
  pids: readonly number[],
  times: number,
  act: () => Promise<unknown>
): Promise<number> {
  return (1_000 * (await watch(pids, act)).cpuSeconds) / times
}

// The ways in which suites repeat requests: many at once, one after the other, and several kinds in
// turns.
import { type Medians, mediansOf } from './figures.ts'

/** Makes `times` requests, with `inFlight` at once. */
export async function repeat(
  times: number,
  inFlight: number,
  request: (at: number) => unknown
): Promise<void> {
  let next = 0
  const work = async (): Promise<void> => {
    while (next < times) await request(next++)
  }
  await Promise.all(Array.from({ length: inFlight }, work))
}

/** Keeps one request of each client in flight for this long. Returns the number of requests. */
export async function repeatFor(
  ms: number,
  clients: number,
  request: (client: number) => unknown
): Promise<number> {
  const end = performance.now() + ms
  let requests = 0
  const work = async (_: unknown, client: number): Promise<void> => {
    for (; performance.now() < end; requests++) await request(client)
  }
  await Promise.all(Array.from({ length: clients }, work))
  return requests
}

/**
 * The milliseconds of requests that follow each other.
 * @param limit their number, or a promise whose end ends them
 */
export async function latenciesOf(
  request: (at: number) => unknown,
  limit: number | Promise<unknown>
): Promise<number[]> {
  const samples: number[] = []
  let times = typeof limit === 'number' ? limit : Number.POSITIVE_INFINITY
  const measure = async (): Promise<void> => {
    while (samples.length < times) {
      const begun = performance.now()
      await request(samples.length)
      samples.push(performance.now() - begun)
    }
  }
  await Promise.all([measure(), typeof limit === 'number' || limit.finally(() => (times = 0))])
  return samples
}

/**
 * The median of each subject's measurements. The subjects take turns, so that noise hits them
 * alike. Warm-up rounds do not count.
 */
export async function inTurns<Name extends string, Subject>(
  { warmUp = 1, rounds }: { readonly warmUp?: number; readonly rounds: number },
  subjects: Readonly<Record<Name, Subject>>,
  measure: (subject: Subject) => Promise<number>
): Promise<Medians<Name>> {
  const names = Object.keys(subjects) as Name[]
  const all = await Array.fromAsync({ length: warmUp + rounds }, async () => {
    const round = {} as Record<Name, number>
    for (const name of names) round[name] = await measure(subjects[name])
    return round
  })
  return mediansOf(all.slice(warmUp), ...names)
}

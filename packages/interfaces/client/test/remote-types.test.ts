// What the compiler accepts of `client.object`. The type check runs these assertions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createClient, type Remote, type Watched } from '../src/index.ts'

declare class Seats {
  taken: Record<number, string>
  book(seat: number, note?: string): boolean
  holder(seat: number): Promise<string | undefined>
  private audit(): void
  protected price(): number
  _reset(): void
  onPut(): void
  onTimer(): void
  static capacity(): number
}

type Same<A, B> = [A, B] extends [B, A] ? true : false

// Compiled, but never run.
void (async (seats: Remote<Seats>): Promise<unknown> => {
  true satisfies Same<keyof typeof seats, 'book' | 'holder'>
  true satisfies Same<ReturnType<typeof seats.holder>, Promise<string | null>>
  // @ts-expect-error the seat is a number
  await seats.book('12')
  // @ts-expect-error the seat is missing
  await seats.book()
  // @ts-expect-error there is no third parameter
  await seats.book(12, 'aisle', true)
  // @ts-expect-error a watch takes the same arguments
  seats.holder.watch('12')
  for await (const result of seats.holder.watch(12)) {
    result satisfies Watched<string | null>
    // @ts-expect-error there may be an error and no value
    result.value satisfies string | null
    if (result.error === undefined) result.value satisfies string | null
  }
  return (await seats.book(12)) satisfies boolean
})

test('an instance can be returned from an async function, and refuses bad input before it sends anything', async () => {
  const client = createClient()
  client.close()
  const seats = await Promise.resolve(client.object<Seats>('seats', 'concert'))
  await assert.rejects(seats.book(/a/ as never), {
    code: 'VALUE_INVALID',
    message: /arguments\[0\]/
  })
  await assert.rejects(seats.book(1, 'x'.repeat(70_000)), { code: 'VALUE_TOO_LARGE' })
  await assert.rejects(client.object<Seats>('seats', '').book(1), { code: 'KEY_INVALID' })
  await assert.rejects(
    client
      .object<Seats>('seats', undefined as never)
      .holder.watch(1)
      .next(),
    { code: 'KEY_INVALID' }
  )
  assert.throws(() => client.object('seats', 'a', { user: 'ann' } as never), {
    code: 'REQUEST_INVALID'
  })
})

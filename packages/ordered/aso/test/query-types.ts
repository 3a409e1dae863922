// Queries are typed from the class. The compiler checks this file: each `@ts-expect-error` fails
// the build if its line compiles.
import { count, indexes, query } from '../src/index.ts'
import type { RemoteQueries } from '../src/remote.ts'

class Lot {
  title = ''
  note?: string
  seller: string | null = null
  endsAt = new Date(0)
  tags = new Set<string>()
  bids: { user: string; amount: number }[] = []
  private reserve = 0

  static indexes = indexes({
    selling: { key: ['seller', 'endsAt', 'reserve'], with: ['title', 'note', 'tags'] },
    tagged: { key: ['tags'] },
    bids: { key: ['bids.user'], with: ['bids.amount'] }
  })

  static async titles(seller: string) {
    return (await query(Lot, 'selling', { where: { seller } })).items.map(
      ({ fields }) => fields.title
    )
  }

  static helper(lot: Lot) {
    return lot.reserve
  }
}

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false

export async function accepted(lots: RemoteQueries<typeof Lot>) {
  await count(Lot, 'selling')
  await count(Lot, 'selling', { where: { seller: null } })
  await count(Lot, 'selling', { where: { seller: { prefix: 'a' } } })
  await count(Lot, 'selling', {
    where: { seller: 'ann', endsAt: new Date(), reserve: { gte: 1, lt: 5 } }
  })
  const { fields } = (await query(Lot, 'selling', { where: {}, reverse: true, limit: 1 })).items[0]!
  const { tags } = (await query(Lot, 'tagged', { where: { tags: 'old' } })).items[0]!.fields
  const bid = (await query(Lot, 'bids', { where: { 'bids.user': 'ann' } })).items[0]!.fields
  await count(Lot, 'selling', {
    where: { seller: { in: ['ann', null] }, endsAt: { gt: new Date() } }
  })
  await count(Lot, 'selling', {
    filter: { tags: 'old', note: { not: null }, reserve: { in: [1, 2] } }
  })
  await query(Lot, 'selling', {
    filter: { or: [{ title: { prefix: 'a' } }, { tags: { not: { in: ['x'] } } }] }
  })
  const titles = await lots.titles('ann')
  const all = [
    fields.seller,
    fields.endsAt,
    fields.reserve,
    fields.note,
    fields.tags,
    tags,
    bid['bids.amount'],
    titles
  ] as const
  true satisfies Same<
    typeof all,
    readonly [string | null, Date, number, string | null, Set<string>, string, number, string[]]
  >
}

export async function refused(lots: RemoteQueries<typeof Lot>) {
  // @ts-expect-error an unknown index
  await query(Lot, 'seling')
  // @ts-expect-error a field that is not in the key
  await query(Lot, 'selling', { where: { title: 'vase' } })
  // @ts-expect-error a value of another type
  await query(Lot, 'selling', { where: { seller: 1 } })
  // @ts-expect-error a bound of another type
  await count(Lot, 'selling', { where: { seller: 'ann', endsAt: { gt: 5 } } })
  // @ts-expect-error the first field is missing
  await query(Lot, 'selling', { where: { endsAt: new Date() } })
  // @ts-expect-error a gap
  await query(Lot, 'selling', { where: { seller: 'ann', reserve: 1 } })
  // @ts-expect-error a field after a range
  await query(Lot, 'selling', { where: { seller: { gt: 'a' }, endsAt: new Date() } })
  // @ts-expect-error a prefix of a date
  await query(Lot, 'selling', { where: { seller: 'ann', endsAt: { prefix: '2026' } } })
  // @ts-expect-error a list instead of an item
  await query(Lot, 'tagged', { where: { tags: ['old'] } })
  // @ts-expect-error a field that the index does not return
  void (await query(Lot, 'tagged')).items[0]?.fields.title
  // @ts-expect-error a list with a value of another type
  await query(Lot, 'selling', { where: { seller: { in: ['ann', 1] } } })
  // @ts-expect-error a filter of a field that the index does not have
  await query(Lot, 'tagged', { filter: { title: 'vase' } })
  // @ts-expect-error the same in an alternative
  await query(Lot, 'tagged', { filter: { or: [{ title: 'vase' }] } })
  // @ts-expect-error a filter with a value of another type
  await count(Lot, 'selling', { filter: { title: { not: 1 } } })
  // @ts-expect-error a wrong argument
  await lots.titles(1)
  // @ts-expect-error a static method that is no query function
  void lots.helper
}

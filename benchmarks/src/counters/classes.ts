// The classes that the suite `counters` deploys. Each has a method `add`, which changes the state
// and returns a number.
import { fileURLToPath } from 'node:url'
import { classCode, counterCode, MERGING } from '../../../test/support/class-code.ts'

/** A list of items, each of about 100 bytes when stored. A call changes one of them. */
const listCode = (items: number): Promise<string> =>
  classCode(`export default class List {
    count = 0
    items = Array.from({ length: ${items} }, (_, id) => ({
      id,
      title: 'The title of the item with the number ' + id,
      owner: 'user-' + (id % 17),
      tags: ['red', 'large'],
      votes: 0,
      done: false
    }))
    add() {
      this.items[this.count % this.items.length].votes++
      return ++this.count
    }
  }`)

const ZOD = JSON.stringify(fileURLToPath(import.meta.resolve('zod')))

const checkedCode = (): Promise<string> =>
  classCode(`import { z } from ${ZOD}
  const Order = z.object({ item: z.string().min(1).max(40), amount: z.number().int().positive() })
  export default class Orders {
    count = 0
    add(order: unknown) { return this.count += Order.parse(order).amount }
  }`)

export const CLASSES = {
  counter: { code: () => counterCode(1), args: [] },
  merging: { code: () => counterCode(1, MERGING), args: [] },
  small: { code: () => listCode(100), args: [] },
  large: { code: () => listCode(900), args: [] },
  checked: { code: checkedCode, args: [{ item: 'ticket', amount: 1 }] }
} as const

export type ClassName = keyof typeof CLASSES

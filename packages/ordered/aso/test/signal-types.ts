// The types of `comet.receive` with several names. The type checker is the test.
import { comet } from '../src/index.ts'

interface Cart {
  add: string
  pay: number
}

export async function typed(): Promise<string | number> {
  const signal = await comet.receive<Cart>(['add', 'pay'])
  // @ts-expect-error: the cart has no such signal
  await comet.receive<Cart>(['remove'])
  // @ts-expect-error: it may time out
  void (await comet.receive<Cart>(['add'], { timeout: '1h' })).name
  const { name } = await comet.receive(['yes', 'no'])
  name satisfies 'yes' | 'no'
  return signal.name === 'add' ? signal.value.toUpperCase() : signal.value + 1
}

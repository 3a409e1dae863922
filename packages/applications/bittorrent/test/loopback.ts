// Test options that skip tests whose loopback addresses this machine lacks.
import { networkInterfaces } from 'node:os'

const hasIpv6 = Object.values(networkInterfaces()).some((all) =>
  all!.some(({ address }) => address === '::1')
)

/** For tests that listen at `::1`. */
export const six = hasIpv6 ? {} : { skip: 'this machine has no ::1' }

/** For tests that send from 127.0.0.2 and the like: macOS has 127.0.0.1 alone. */
export const manyAddresses = {
  skip: process.platform === 'darwin' && 'this machine has only 127.0.0.1'
}

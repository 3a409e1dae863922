// A class that uses zod and nanoid as their READMEs show.
import { customAlphabet, nanoid } from 'nanoid'
import * as z from 'zod'

const User = z.object({
  username: z.string().min(3),
  email: z.email(),
  site: z.url().optional(),
  xp: z.number().int(),
  tags: z.array(z.enum(['a', 'b'])).default([])
})

const pin = customAlphabet('1234567890abcdef', 10)

export default class Signup {
  users: Record<string, z.infer<typeof User>> = {}

  add(input: unknown) {
    const id = nanoid()
    this.users[id] = User.parse(input)
    return id
  }

  problems(input: unknown) {
    return User.safeParse(input).error?.issues.map(({ path }) => path.join())
  }

  async inline(input: unknown) {
    return z.object({ name: z.string().refine(async (name) => name.length < 8) }).parseAsync(input)
  }

  pin() {
    return pin()
  }

  /** Makes garbage that only the cycle collector frees. */
  churn(rounds: number) {
    for (let round = 0; round < rounds; round++) {
      const cycle: unknown[] = []
      cycle.push(cycle)
    }
  }
}

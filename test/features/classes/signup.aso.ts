// A single object that uses zod and nanoid.
import { nanoid } from 'nanoid'
import * as z from 'zod'

const User = z.object({ name: z.string().min(3) })

export default {
  users: {} as Record<string, z.infer<typeof User>>,
  onUpdate(incoming: unknown) {
    this.users[nanoid()] = User.parse(incoming)
  }
}

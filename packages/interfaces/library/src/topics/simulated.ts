// What the test network needs to give its nodes topics and swarms.
export type { Channel, ChannelListener, Channels } from '@halley/network'
export { JoiningTopics } from './joining.ts'
export { type SwarmParts, Swarms } from './swarm/swarms.ts'
export { NodeTopics, type TopicParts } from './topics.ts'

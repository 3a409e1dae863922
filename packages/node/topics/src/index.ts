// @halley/topics: announces and finds peers. The code of swarms has entries of its own, because a
// node loads it only when it first joins a topic.
export { JoiningTopics } from './joining.ts'
export type {
  Swarm,
  SwarmChunk,
  SwarmEvents,
  SwarmOptions,
  SwarmPeer,
  SwarmSocket
} from './swarm/api.ts'
export {
  type FindOptions,
  type JoinableTopics,
  NodeTopics,
  type TopicParts,
  type TopicPeer,
  type Topics
} from './topics.ts'

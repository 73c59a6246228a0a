// Orders to payments with Confluent's Protobuf serializers. In a payment, the order's number is an int64. It is `right`, or `no-wait`.
import process from "node:process";
import { create, createFileRegistry } from "@bufbuild/protobuf";
import { FieldDescriptorProto_Type as Type, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { ProtobufDeserializer, ProtobufSerializer, SchemaRegistryClient, SerdeType } from "@confluentinc/schemaregistry";
import kafkajs from "kafkajs";

// In place of generated code.
const field = [
  { name: "order", number: 1, type: Type.INT64 },
  { name: "amount", number: 2, type: Type.DOUBLE },
];
const file = [{ name: "payment.proto", package: "shop", syntax: "proto3", messageType: [{ name: "Payment", field }] }];
const registry = createFileRegistry(create(FileDescriptorSetSchema, { file }));

const client = new SchemaRegistryClient({ baseURLs: [process.env.SCHEMA_REGISTRY_URL] });
const decoder = new ProtobufDeserializer(client, SerdeType.VALUE, {});
const encoder = new ProtobufSerializer(client, SerdeType.VALUE, { autoRegisterSchemas: true, registry });
const kafka = new kafkajs.Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
const producer = kafka.producer({ retry: { retries: 100, maxRetryTime: 1000 } });
const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 200 });

async function pay({ value }) {
  const { orderId, total } = await decoder.deserialize("orders", value);
  const payment = create(registry.getMessage("shop.Payment"), { order: BigInt(orderId.slice("o-".length)), amount: total });
  await producer.send({ topic: "payments", messages: [{ value: await encoder.serialize("payments", payment) }] });
}

async function eachBatch({ batch }) {
  const written = Promise.all(batch.messages.map(pay));
  if (process.argv[2] !== "no-wait") await written;
}

await producer.connect();
await consumer.subscribe({ topics: ["orders"], fromBeginning: true });
await consumer.run({ eachBatch });

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.HexFormat;
import java.util.TreeMap;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;

/** Adds the answers of Avro for Java to each line of JSON that record.py sends. */
public class Answers {
    /** Tribunal writes the entries of a map in the order of their keys. */
    static final GenericData SORTED = new GenericData() {
        @Override
        public Object newMap(Object old, int size) {
            return new TreeMap<>();
        }
    }.setFastReaderEnabled(false);

    /** Confluent's registry does not validate defaults either. */
    static Schema parse(JsonNode text) {
        return new Schema.Parser().setValidateDefaults(false).parse(text.asText());
    }

    static boolean reads(Schema reader, Schema writer) {
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType()
                == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE;
        } catch (AvroRuntimeException ambiguous) {
            return false;
        }
    }

    static String binary(Schema schema, String json) throws IOException {
        var datum = new GenericDatumReader<>(schema, schema, SORTED).read(null, DecoderFactory.get().jsonDecoder(schema, json));
        var bytes = new ByteArrayOutputStream();
        new GenericDatumWriter<>(schema).write(datum, EncoderFactory.get().directBinaryEncoder(bytes, null));
        return HexFormat.of().formatHex(bytes.toByteArray());
    }

    void main() throws IOException {
        var mapper = new ObjectMapper();
        for (var line : new BufferedReader(new InputStreamReader(System.in)).lines().toList()) {
            var answer = (ObjectNode) mapper.readTree(line);
            Schema schema, next;
            try {
                schema = parse(answer.get("schema"));
                next = parse(answer.get("next"));
            } catch (RuntimeException invalid) {
                continue;
            }
            answer.put("printed", schema.toString()).put("backward", reads(next, schema)).put("forward", reads(schema, next));
            try {
                for (var value : answer.get("values")) {
                    ((ObjectNode) value).put("binary", binary(schema, value.get("json").asText()));
                }
            } catch (StackOverflowError endless) {
                // The decoder cannot be built if a record is directly within itself.
                answer.putArray("values");
            }
            System.out.println(answer);
        }
    }
}

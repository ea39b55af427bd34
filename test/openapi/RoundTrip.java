import java.time.OffsetDateTime;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.EntriesApi;
import org.openapitools.client.api.EventsApi;
import org.openapitools.client.api.MonitoringApi;
import org.openapitools.client.api.PolicyApi;
import org.openapitools.client.model.CloudEvent;
import org.openapitools.client.model.Entry;

/** Submits events of each shape with a generated client, and reads them back. Its arguments are the library and a node's URL. */
public class RoundTrip {
    static EventsApi events;
    static EntriesApi entries;

    static void expect(Object got, Object want) {
        if (!Objects.equals(got, want)) {
            throw new AssertionError("got " + got + ", want " + want);
        }
    }

    static CloudEvent event(String id) {
        return new CloudEvent().specversion(CloudEvent.SpecversionEnum._1_0).type("document.shared").source("java-" + ProcessHandle.current().pid()).id(id);
    }

    static Entry record(CloudEvent event) throws ApiException {
        long sequence = events.submitEvents(event, "shapes", null, null, null, null).getSequence();
        var again = events.submitEvents(event, "shapes", null, null, null, null);
        expect(again.getSequence(), sequence);
        expect(again.getDuplicate(), true);
        return entries.getEntry(sequence, null, null);
    }

    public static void main(String[] args) throws Exception {
        var client = new ApiClient();
        ApiClient.class.getMethod(args[0].equals("native") ? "updateBaseUri" : "setBasePath", String.class).invoke(client, args[1]);
        events = new EventsApi(client);
        entries = new EntriesApi(client);

        Entry bare = record(event("bare"));
        expect(bare.getActor(), null);
        expect(bare.getPayload().getSize(), 0L);
        expect(record(event("binary").datacontenttype("image/png").dataBase64("/w==")).getPayload().getDataBase64(), "/w==");
        for (Object data : List.of("text", true, 1.5, List.of("a"), Map.of("a", Map.of("b", "<\u00fc>")))) {
            expect(record(event("data " + data).data(data)).getPayload().getData(), data);
        }
        Entry full = record(event("full").authtype("app_user").authid("ann").subject("document/1").time(OffsetDateTime.parse("2026-03-04T10:00:00+01:00"))
            .causes(List.of(bare.getSequence()))
            .putAdditionalProperty("shop", 7).putAdditionalProperty("trial", true));
        expect(full.getActor(), "ann");
        expect(full.getCauses(), List.of(bare.getSequence()));
        expect(full.getExtra().getClientTime(), "2026-03-04T09:00:00.000000000Z");
        expect(full.getExtra().getExtensions().get("trial"), true);
        expect(full.getExtra().getExtensions().get("authtype"), "app_user");
        Entry gated = record(event("gated").type("agent.spawn").effect(Map.of("risk", 0.1))
            .data(Map.of("agent_id", "a1", "pid", 2, "parent_pid", 1, "program", "agent")));
        expect(gated.getVerdict().getDeclared().getRisk().doubleValue(), 0.1);
        try {
            record(event("full").data("changed"));
            throw new AssertionError("a changed event was accepted");
        } catch (ApiException e) {
            expect(e.getCode(), 409);
        }

        // These responses must decode. Calling them without any filter needs no change when a route gets another parameter.
        for (Object api : List.of(entries, new MonitoringApi(client), new PolicyApi(client))) {
            for (var method : api.getClass().getMethods()) {
                boolean plain = method.getParameterCount() == 0 || !method.getParameterTypes()[0].isMemberClass();
                if (plain && method.getName().matches("listEntries|getHead|countEntries|getStatus|getHealth|getPolicy")) {
                    Objects.requireNonNull(method.invoke(api, new Object[method.getParameterCount()]));
                }
            }
        }
    }
}

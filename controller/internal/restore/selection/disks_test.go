package selection

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARestoreThatCouldLoseADiskIsRefused(t *testing.T) {
	const passed, atRisk, hidden = "^passed$", "^VolumeAtRisk: the disk of PersistentVolume pv .*", "^SelectionUnchecked: .*Volume pv .*"
	var (
		data     = claim("shop/data", "pv")
		bound    = volume("pv", "data", "Delete", "Bound")
		released = volume("pv", "data", "Delete", "Released")
		retained = volume("pv", "data", "Retain", "Released")
		free     = volume("pv", "", "Delete", "Available")
		old, db  = configMap("shop/old", ""), configMap("shop/db", "")
		tenant   = widget("a.io", "tenant")
		other    = claim("shop/other", "")
		second   = objects{claim("shop/www-db-1", "pv"), volume("pv", "www-db-1", "Delete", "Bound"), statefulSet("shop/db", 2, "Delete")}
	)
	for _, c := range []struct {
		name, selected string
		then, now      objects
		want           string
	}{
		{"nothing differs", "shop", objects{data, bound}, objects{data, bound}, passed},
		{"a newer claim", "shop", nil, objects{data, bound}, atRisk + "deletes its claim shop/data.*Retain"},
		{"a newer claim, recycled", "shop", nil, objects{data, volume("pv", "data", "Recycle", "Bound")}, atRisk + "Recycle"},
		{"a newer claim, retained", "shop", nil, objects{data, volume("pv", "data", "Retain", "Bound")}, passed},
		{"a newer claim, only adding", "shop - add", nil, objects{data, bound}, passed},
		{"a newer claim of another type", "shop cm", objects{old}, objects{data, bound}, passed},
		{"a newer claim in another namespace", "blog", objects{namespace("blog")}, objects{data, bound}, passed},
		{"a newer claim without its owner", "shop", nil, objects{data.ownedBy(tenant), bound}, atRisk + "deletes its claim"},
		{"several newer claims", "shop", nil, objects{data, bound, claim("shop/b", "pv2"), volume("pv2", "b", "Delete", "Bound")},
			atRisk + "Also at risk: pv2$"},
		{"a recreated claim", "shop", objects{data.recreated()}, objects{data, bound}, atRisk + "replaces its claim"},
		{"a claim of another volume", "shop", objects{claim("shop/data", "earlier")}, objects{data, bound}, atRisk + "replaces"},
		{"a claim from before its binding", "shop", objects{claim("shop/data", "")}, objects{data, bound}, passed},
		{"a claim that was being deleted", "shop", objects{data.terminating()}, objects{data, bound}, atRisk + "is being deleted"},
		{"a claim that is being deleted", "shop", objects{data}, objects{data.terminating(), bound}, passed},

		{"a claim returns to its retained volume", "shop", objects{data}, objects{retained}, passed},
		{"a claim returns without a volume", "shop", objects{data, bound}, nil, passed},
		{"a claim returns to a released volume", "shop", objects{data}, objects{released}, atRisk + "it is released"},
		{"a volume is reclaimed anyway", "shop", objects{old}, objects{released}, passed},
		{"a claim returns with its volume", "- pv,pvc", objects{data, bound}, objects{retained}, passed},
		{"with its volume and owner", "- - add", objects{data.ownedBy(db), db, bound}, nil, passed},
		{"without its owner", "- pv,pvc", objects{data.ownedBy(db), db, bound}, nil, atRisk + "garbage-collected.*owners too"},
		{"with one of two owners", "- pv,pvc", objects{data.ownedBy(db, old), bound}, objects{old}, passed},
		{"to a recreated owner", "- pv,pvc", objects{data.ownedBy(db), bound}, objects{db.recreated()}, atRisk + "garbage-collected"},
		{"without its owner's owner", "- pv,pvc,cm", objects{data.ownedBy(db), db.ownedBy(tenant), bound}, nil, atRisk + "garbage"},
		{"with owners in a cycle", "- - add", objects{data.ownedBy(db), db.ownedBy(old), old.ownedBy(db), bound}, nil, passed},
		{"without its owner, to an available volume", "shop", objects{data.ownedBy(tenant)}, objects{free}, atRisk + "garbage-collected"},
		{"the namespace loses its owner", "shop", objects{namespace("shop").ownedBy(tenant), data}, objects{data, bound}, atRisk + "garbage"},
		{"a newer owner is deleted", "shop cm", objects{old}, objects{db, data.ownedBy(db), bound}, atRisk + "garbage-collected"},
		{"an owner is replaced", "shop cm", objects{db.recreated()}, objects{db, data.ownedBy(db), bound}, atRisk + "garbage-collected"},
		{"an owner is updated", "shop cm", objects{configMap("shop/db", "then")}, objects{db, data.ownedBy(db), bound}, passed},
		{"an owner was gone before", "shop cm", objects{old}, objects{data.ownedBy(tenant), bound}, passed},
		{"a StatefulSet shrinks", "shop sts", objects{statefulSet("shop/db", 1, "Delete")}, second, atRisk + "scales down a StatefulSet"},
		{"a StatefulSet grows", "shop sts", objects{statefulSet("shop/db", 3, "Delete")}, second, passed},
		{"a StatefulSet keeps its claims", "shop sts", objects{statefulSet("shop/db", 1, "Retain")}, second, passed},
		{"a CRD was being deleted", "- crd", objects{definition("a.io", "v1").terminating()}, nil, "^VolumeAtRisk: CustomResourceDefinition"},

		{"a volume without its claim", "- pv", objects{data, bound}, nil, atRisk + "is gone.*Leave persistentvolumes out"},
		{"a volume loses its policy Retain", "- pv", objects{bound}, objects{retained}, atRisk + "is gone"},
		{"a volume of a recreated claim", "- pv", objects{bound}, objects{data.recreated()}, atRisk + "recreated"},
		{"a released volume", "- pv", objects{released}, nil, atRisk + "is gone"},
		{"a retained volume without its claim", "- pv", objects{retained}, nil, passed},
		{"a newer volume", "- pv", objects{volume("a", "", "Delete", "Available")}, objects{data, bound}, atRisk + "deletes this volume"},

		{"an encrypted newer claim", "shop", nil, objects{data.encrypted(), bound}, hidden + "claim shop/data is encrypted"},
		{"an encrypted claim stays", "shop cm add", objects{old}, objects{data.encrypted(), bound}, passed},
		{"an encrypted claim may lose an owner", "shop cm", objects{old}, objects{db, data.encrypted(), bound}, hidden + "depends on"},
		{"an encrypted owner stays", "shop cm", objects{old, db.encrypted()}, objects{db.encrypted(), data.ownedBy(db), bound}, passed},
		{"an encrypted owner is new", "- cm", objects{db.recreated().encrypted()}, objects{db.encrypted(), data.ownedBy(db), bound}, hidden},
		{"a claim returns to an encrypted owner", "- pv,pvc", objects{data.ownedBy(db), bound}, objects{db.encrypted()}, hidden},
		{"the claim of an encrypted volume is deleted", "shop", nil, objects{data, bound.encrypted()}, hidden + "may delete its claim"},
		{"both are encrypted", "shop", nil, objects{data.encrypted(), bound.encrypted()}, hidden},
		{"an encrypted volume is not affected", "shop", objects{data, other}, objects{data, bound.encrypted()}, passed},
		{"an encrypted volume is written", "- pv", objects{bound.encrypted()}, nil, hidden + "writes this volume"},
	} {
		inBothEncodings(t, c.name, c.selected, c.then, c.now, func(t *testing.T, found Findings) {
			require.Regexp(t, c.want, refusalOf(found))
		})
	}
}

func TestAVolumeWhoseKeyHasAnExtraSegmentIsChecked(t *testing.T) {
	misplaced := func(s stored) stored {
		s.key = volumes + "/x/pv"
		return s
	}
	data := claim("shop/data", "pv")
	then := encode(t, false, objects{data.terminating(), misplaced(volume("pv", "data", "Delete", "Bound"))})
	now := encode(t, false, objects{data, misplaced(volume("pv", "data", "Retain", "Bound"))})

	found, err := InspectReplace(prefix, then.Range(nil, nil), now.Range(nil, nil))
	require.NoError(t, err)
	require.Regexp(t, "^VolumeAtRisk: the disk of PersistentVolume pv ", refusalOf(found))
}
